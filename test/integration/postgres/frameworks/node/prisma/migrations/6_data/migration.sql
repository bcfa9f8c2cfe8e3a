ALTER TABLE "Author" ADD COLUMN "handle" TEXT;
UPDATE "Author" SET "handle" = lower("name");

-- AlterTable
ALTER TABLE "Author" ALTER COLUMN "handle" SET NOT NULL,
ALTER COLUMN "handle" SET DEFAULT '';
