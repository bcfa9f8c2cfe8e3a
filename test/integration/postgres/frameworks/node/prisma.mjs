import { execFileSync } from "node:child_process";
import { existsSync } from "node:fs";
import { PrismaPg } from "@prisma/adapter-pg";
import { part, postsOf, shown, step, url } from "./steps.mjs";

const prisma = (...args) => execFileSync("node_modules/.bin/prisma", args, { encoding: "utf8" });

if (part === "migrate") {
  console.log(prisma("migrate", "deploy"));
  if (!existsSync("generated")) prisma("generate");
}
const { PrismaClient } = await import(`${process.cwd()}/generated/index.js`);
const db = new PrismaClient({ adapter: new PrismaPg({ connectionString: url }) });

const create = (name) =>
  db.author.create({
    data: { name, posts: { create: postsOf(name) } },
    select: { name: true, active: true, _count: true },
  });

if (part === "migrate") {
  await create("seed");
} else if (part === "first") {
  await step("create", () => create("ann"));
  await step("update", () =>
    db.post.updateMany({ data: { likes: { increment: 1 }, price: { multiply: 1.19 } } }),
  );
} else {
  await step("no pending migration", () => prisma("migrate", "deploy"));
  await step("migrated rows", () =>
    db.author.findMany({ omit: { id: true, created: true }, orderBy: { name: "asc" } }),
  );
  await step("create more", () => create("bob"));
  await step("edit", () =>
    db.$transaction(async (tx) => {
      const { id, likes } = await tx.post.findUnique({ where: { title: "ann 1" } });
      const tags = { connectOrCreate: { where: { name: "news" }, create: { name: "news" } } };
      return shown(
        await tx.post.update({ where: { id }, data: { likes: likes + 1, status: "LIVE", tags } }),
      );
    }),
  );
  await step("unique violation", () =>
    db.$transaction([create("lost"), create("ann")]).catch((error) => [error.code, error.meta]),
  );
  for (const name of ["ann", "cy"])
    await step(`find or create ${name}`, () =>
      db.author.upsert({
        where: { name },
        create: { name },
        update: { active: false },
        select: { active: true },
      }),
    );
  await step("list page", async () => {
    const orderBy = [{ published: "desc" }, { title: "asc" }];
    return (await db.post.findMany({ include: { author: true }, orderBy, take: 4, skip: 4 })).map(
      shown,
    );
  });
  await step("totals", () =>
    db.post.groupBy({
      by: "status",
      _count: true,
      _sum: { price: true },
      orderBy: { status: "asc" },
    }),
  );
  await step("search", () =>
    db.post.count({
      where: { title: { contains: "ANN", mode: "insensitive" }, tags: { none: { name: "news" } } },
    }),
  );
  await step("JSON", () => db.post.count({ where: { meta: { path: ["n"], equals: 2 } } }));
  await step("delete", () =>
    db.author.delete({ where: { name: "ann" } }).then(() => db.post.count()),
  );
}
await db.$disconnect();
