import { DataSource, EntitySchema, ILike } from "typeorm";
import { part, postsOf, shown, step, url } from "./steps.mjs";

const Author = new EntitySchema({
  name: "Author",
  columns: {
    id: { type: "uuid", primary: true, generated: "uuid" },
    name: { type: String, unique: true },
    active: { type: Boolean, default: true },
    created: { type: Date, createDate: true },
  },
  relations: {
    posts: { type: "one-to-many", target: "Post", inverseSide: "author", cascade: true },
  },
});
const Post = new EntitySchema({
  name: "Post",
  columns: {
    id: { type: Number, primary: true, generated: true },
    title: { type: String },
    status: { type: "enum", enum: ["new", "live"], default: "new" },
    likes: { type: Number, default: 0 },
    price: { type: "decimal", precision: 10, scale: 2 },
    meta: { type: "jsonb" },
    published: { type: Date },
    updated: { type: Date, updateDate: true },
    version: { type: Number, version: true },
  },
  relations: { author: { type: "many-to-one", target: "Author", onDelete: "CASCADE" } },
  indices: [{ columns: ["published"] }],
});
const db = await new DataSource({ type: "postgres", url, entities: [Author, Post] }).initialize();
const authors = db.getRepository(Author);
const posts = db.getRepository(Post);

async function create(name) {
  const { id } = await authors.save({ name, posts: postsOf(name) });
  const author = await authors.findOne({ where: { id }, relations: { posts: true } });
  return [author.name, author.active, author.created instanceof Date, author.posts.length];
}

if (part === "migrate") {
  await db.synchronize();
  await create("seed");
} else if (part === "first") {
  await step("synchronize", () => db.synchronize().then(() => "done"));
  await step("create", () => create("ann"));
  await step("update", () => posts.increment({ title: ILike("ANN%") }, "likes", 1));
} else {
  await step("create more", () => create("bob"));
  await step("edit", () =>
    db.transaction(async (manager) => {
      const where = { title: "ann 1" };
      const post = await manager.findOne(Post, { where, lock: { mode: "pessimistic_write" } });
      await manager.save(Post, { ...post, likes: post.likes + 1, status: "live" });
      return shown(
        await manager.findOne(Post, { where, lock: { mode: "optimistic", version: 3 } }),
      );
    }),
  );
  await step("unique violation", () =>
    create("ann").catch((error) => [error.message, error.detail]),
  );
  await step("find or create", () =>
    authors.upsert([{ name: "ann" }, { name: "cy" }], ["name"]).then(() => authors.count()),
  );
  await step("list page", async () => {
    const order = { published: "DESC", title: "ASC" };
    const [rows, count] = await posts.findAndCount({
      relations: { author: true },
      order,
      take: 4,
      skip: 4,
    });
    return [count, rows.map(shown)];
  });
  await step("totals", () => posts.sum("price", { status: "new" }));
  await step("delete", () => authors.delete({ name: "ann" }).then(() => posts.count()));
  await step("truncate", () => posts.clear().then(() => posts.count()));
}
await db.destroy();
