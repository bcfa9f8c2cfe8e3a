class AddActive < ActiveRecord::Migration[6.1]
  def change
    add_column :authors, :active, :boolean, default: true, null: false
  end
end
