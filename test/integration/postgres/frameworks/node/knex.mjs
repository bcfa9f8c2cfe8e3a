import knex from "knex";
import { part, postsOf, shown, step, url } from "./steps.mjs";

const db = knex({ client: "pg", connection: url, migrations: { loadExtensions: [".mjs"] } });
const migrate = () => db.migrate.latest();

const create = (name) =>
  db.transaction(async (tx) => {
    const [author] = await tx("authors").insert({ name }, "*");
    const posts = postsOf(name).map((post) => ({ ...post, author_id: author.id }));
    return [
      author.active,
      author.token.length,
      await tx("posts").insert(posts, ["title", "rating"]),
    ];
  });

if (part === "migrate") {
  await db.migrate.up();
  const [{ id }] = await db("authors").insert({ full_name: "Old", fax: "555" }, "id");
  await db("articles").insert({ author_id: id, title: "old" });
  await step("migrate", migrate);
  await step("one step back", async () => [
    await db.migrate.down(),
    await db("authors").pluck("fax"),
  ]);
  await step("forward again", migrate);
  await create("seed");
} else if (part === "first") {
  await step("no pending migration", migrate);
  await step("create", () => create("ann"));
  await step("update", () => db("posts").increment("likes"));
} else {
  await step("migrated rows", () =>
    db("authors").select("name", "active", "handle").orderBy("name"),
  );
  await step("create more", () => create("bob"));
  await step("concurrent edits", async () => {
    const like = (tx) =>
      tx("posts").where({ title: "ann 1" }).increment("likes").returning("likes");
    const all = await Promise.all([1, 2, 3, 4].map(() => db.transaction(like)));
    return all.map(([post]) => post.likes).sort((a, b) => a - b);
  });
  await step("skip locked", () =>
    db.transaction(async (tx) => {
      const { id } = await tx("posts").orderBy("title").forUpdate().skipLocked().first();
      return tx("posts").where({ id }).update({ status: "live" }, "title");
    }),
  );
  await step("unique violation", () =>
    create("ann").catch((error) => [error.constraint, error.detail]),
  );
  await step("check violation", () =>
    db("posts")
      .update({ status: "odd" })
      .catch((error) => [error.code, error.constraint]),
  );
  await step("find or create", () =>
    db("authors")
      .insert([{ name: "ann" }, { name: "cy" }], "name")
      .onConflict("name")
      .ignore(),
  );
  await step("list page", async () =>
    (await db("posts").orderBy("published", "desc").orderBy("title").limit(4).offset(4)).map(shown),
  );
  await step("totals", () =>
    db("posts")
      .join("authors", "authors.id", "author_id")
      .select("name")
      .count()
      .sum("price")
      .groupBy("name")
      .orderBy("name"),
  );
  await step("JSON", () => db("posts").whereJsonSupersetOf("meta", { n: 2 }).count());
  await step("whereJsonPath", () => db("posts").whereJsonPath("meta", "$.n", ">", 1).count());
  await step("delete", async () => [
    await db("authors").where({ name: "ann" }).del(),
    await db("posts").count(),
  ]);
  await step("truncate", () =>
    db("posts")
      .truncate()
      .then(() => db("posts").count()),
  );
}
await db.destroy();
