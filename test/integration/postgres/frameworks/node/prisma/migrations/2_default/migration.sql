-- AlterTable
ALTER TABLE "Author" ADD COLUMN     "active" BOOLEAN NOT NULL DEFAULT true;
