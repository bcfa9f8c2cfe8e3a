class AddForeignKeys < ActiveRecord::Migration[6.1]
  def change
    add_foreign_key :posts, :authors
    add_reference :posts, :editor, foreign_key: { to_table: :authors, on_delete: :nullify }
  end
end
