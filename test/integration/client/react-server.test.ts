/** `patina/react` on a server that makes pages: it asks nothing, and shows what it was given. */
import { createElement } from "react";
import { renderToString } from "react-dom/server";
import { expect, test } from "vitest";
import { PatinaClient } from "../../../runtime/client/client.ts";
import { PatinaProvider, useQuery } from "../../../runtime/client/adapters/react.ts";

function Names({ given }: { readonly given?: readonly { readonly name: string }[] }) {
  const options = given === undefined ? {} : { initialRows: given };
  const { rows, isLoading } = useQuery<{ name: string }>("SELECT name FROM t", [], options);
  return createElement("p", {}, `${isLoading} ${rows.map(({ name }) => name).join()}`);
}

test("a page is made of the rows that it was given, without a request", () => {
  // A request would fail, and keep the process waiting.
  const client = new PatinaClient({ address: "127.0.0.1:1" });
  const page = (children: object) =>
    renderToString(createElement(PatinaProvider, { client, children }));
  expect(page(createElement(Names, {}))).toBe("<p>true </p>");
  const given = [{ name: "a" }, { name: "b" }];
  expect(page(createElement(Names, { given }))).toBe("<p>true a,b</p>");
  expect(() => renderToString(createElement(Names, {}))).toThrow(
    "inside a <PatinaProvider client={…}>",
  );
});

function Due({ after }: { readonly after: unknown }) {
  const { error, isLoading } = useQuery("SELECT id FROM orders WHERE due > ?", [after as Date]);
  return createElement("p", {}, `${isLoading} ${error?.message}`);
}

test.each([new Date(""), Number.NaN, undefined, new Set(), 2n ** 64n])(
  "the parameter %s is an error of the query, not of the page",
  (after) => {
    const client = new PatinaClient({ address: "127.0.0.1:1" });
    const children = createElement(Due, { after });
    expect(renderToString(createElement(PatinaProvider, { client, children }))).toContain(
      "false parameter 1 cannot be stored",
    );
  },
);
