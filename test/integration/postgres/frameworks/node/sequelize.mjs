import { DataTypes, Op, Sequelize } from "sequelize";
import { part, postsOf, shown, step, url } from "./steps.mjs";

const db = new Sequelize(url, { logging: false });
const Author = db.define("author", {
  name: { type: DataTypes.STRING, allowNull: false, unique: true },
  active: { type: DataTypes.BOOLEAN, defaultValue: true },
  topics: DataTypes.ARRAY(DataTypes.TEXT),
});
const Post = db.define("post", {
  title: DataTypes.STRING,
  status: { type: DataTypes.ENUM("new", "live"), defaultValue: "new" },
  likes: { type: DataTypes.INTEGER, defaultValue: 0 },
  price: DataTypes.DECIMAL(10, 2),
  meta: DataTypes.JSONB,
  published: DataTypes.DATE,
});
Author.hasMany(Post);
Post.belongsTo(Author);

async function create(name) {
  const { id } = await db.transaction((transaction) =>
    Author.create(
      { name, topics: [name, "a, b"], posts: postsOf(name) },
      { include: Post, transaction },
    ),
  );
  const author = await Author.findByPk(id);
  return [author.name, author.active, author.topics, await author.countPosts()];
}

if (part === "migrate") {
  await db.sync();
  await create("seed");
} else if (part === "first") {
  await step("sync", () => db.sync().then(() => "done"));
  await step("create", () => create("ann"));
  await step("update", async () => (await Post.increment("likes", { where: {} }))[0][1]);
} else {
  await step("create more", () => create("bob"));
  await step("edit", async () => {
    const post = await Post.findOne({ where: { title: "ann 1" } });
    await post.update({ likes: post.likes + 1, status: "live" });
    return shown(await post.reload());
  });
  await step("unique violation", () => create("ann").catch((error) => [error.name, error.fields]));
  for (const method of ["findCreateFind", "findOrCreate"])
    await step(method, async () => (await Author[method]({ where: { name: method } }))[1]);
  await step("upsert", async () => (await Author.upsert({ name: "bob", active: false }))[0].topics);
  await step("list page", async () => {
    const order = [["published", "DESC"], "title"];
    const { count, rows } = await Post.findAndCountAll({
      include: Author,
      order,
      limit: 4,
      offset: 4,
    });
    return [count, rows.map(shown)];
  });
  await step("totals", () => Post.sum("price", { where: { status: "new" } }));
  await step("JSON", () => Post.count({ where: { "meta.n": { [Op.gt]: 1 } } }));
  await step("array", () => Author.count({ where: { topics: { [Op.contains]: ["ann"] } } }));
  await step("regular expression", () =>
    Post.count({ where: { title: { [Op.iRegexp]: "^B.b" } } }),
  );
  await step("delete", async () => [
    await Author.destroy({ where: { name: "ann" } }),
    await Post.count({ where: { authorId: null } }),
  ]);
  await step("truncate", () => Author.truncate({ cascade: true }).then(() => Post.count()));
}
await db.close();
