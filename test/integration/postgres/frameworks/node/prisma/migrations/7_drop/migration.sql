-- AlterTable
ALTER TABLE "Author" DROP COLUMN "fax";
