-- Prisma goes back by a further migration.
ALTER TABLE "Author" ADD COLUMN     "fax" TEXT;
