class Rename < ActiveRecord::Migration[6.1]
  def change
    rename_column :authors, :full_name, :name
    rename_table :articles, :posts
  end
end
