/** A page made with React and `patina/react`, in strict mode, driven by React's own `act`. */
import { act, createElement, StrictMode } from "react";
import { createRoot } from "react-dom/client";
import { PatinaClient } from "../../../runtime/client/client.ts";
import { PatinaProvider, usePatina, useQuery } from "../../../runtime/client/adapters/react.ts";

type Item = { readonly k: string; readonly v: number };

/** React complains of what changes outside of `act`, and live rows do: so it is only told that it is tested meanwhile. */
async function acted(work: () => Promise<void>): Promise<void> {
  const there = globalThis as { IS_REACT_ACT_ENVIRONMENT?: boolean };
  there.IS_REACT_ACT_ENVIRONMENT = true;
  await act(work);
  there.IS_REACT_ACT_ENVIRONMENT = false;
}

let drawn = 0;

function List({ least }: { readonly least: number }) {
  drawn++;
  const sql = "SELECT k, v FROM kv WHERE v >= ? ORDER BY v";
  const { rows, isLoading, error } = useQuery<Item>(sql, [least]);
  if (error !== null) return createElement("p", {}, error.message);
  const items = rows.map(({ k, v }) => createElement("li", { key: k }, `${k}=${v}`));
  return createElement("ul", {}, isLoading ? "wait" : items);
}

function Wrong() {
  const { error } = useQuery("SELECT nothing_such FROM kv");
  const idle = useQuery(null);
  return createElement("p", {}, `${error?.message ?? "none"}, ${idle.rows.length}`);
}

/** What `Search` has rendered, without repeats. */
const searched: string[] = [];

function Search({ least }: { readonly least: number }) {
  const sql = "SELECT k FROM kv WHERE v >= ? ORDER BY v";
  const { rows, isLoading, error } = useQuery<Item>(sql, [least], { keepPreviousRows: true });
  const text = `${rows.map(({ k }) => k).join("")}${isLoading ? " loading" : ""}${error === null ? "" : " error"}`;
  if (searched.at(-1) !== text) searched.push(text);
  return null;
}

function Writer() {
  const client = usePatina();
  const write = () => void client.execute("INSERT INTO kv VALUES ('button', 7)");
  return createElement("button", { onClick: write }, "write");
}

const root = createRoot(document.body);
const client = new PatinaClient({ address: location.search.slice(1) });

const page = {
  /** @param least of each list */
  async show(...least: readonly number[]): Promise<void> {
    const lists = least.map((n, i) => createElement(List, { key: i, least: n }));
    const all = [...lists, createElement(Wrong, { key: "w" }), createElement(Writer, { key: "b" })];
    await acted(async () => {
      root.render(
        createElement(StrictMode, {}, createElement(PatinaProvider, { client, children: all })),
      );
      await Promise.resolve();
    });
  },
  async search(least: number): Promise<void> {
    await acted(async () => {
      root.render(
        createElement(PatinaProvider, { client, children: createElement(Search, { least }) }),
      );
      await Promise.resolve();
    });
  },
  searched,
  /** What the page shows, once React has done what there was to do. */
  async text(): Promise<string> {
    await acted(() => new Promise<void>((resolve) => setTimeout(resolve, 20)));
    return Array.from(document.querySelectorAll("ul, p"), (element) =>
      Array.from(element.childNodes, (node) => node.textContent).join(" "),
    ).join("\n");
  },
  async leave(): Promise<void> {
    await acted(async () => {
      root.unmount();
      await Promise.resolve();
    });
  },
  drawn: () => drawn,
};
Object.assign(globalThis, { page });

export type ReactPage = typeof page;
