ALTER TABLE "Author" RENAME COLUMN "fullName" TO "name";

-- RenameIndex
ALTER INDEX "Author_fullName_key" RENAME TO "Author_name_key";
