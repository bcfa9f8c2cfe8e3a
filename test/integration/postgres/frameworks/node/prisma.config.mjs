// Prisma's native engines are not in its packages, and tests download nothing: this selects those in WebAssembly.
// With the adapter of version 6, `migrate deploy` fails on PostgreSQL too: it cannot read the type `name`.
import { PrismaPg } from "adapter-pg-7";
import { defineConfig } from "prisma/config";

export default defineConfig({
  experimental: { adapter: true },
  engine: "js",
  adapter: () => Promise.resolve(new PrismaPg({ connectionString: process.env.DATABASE_URL })),
});
