class RemoveFax < ActiveRecord::Migration[6.1]
  def change
    remove_column :authors, :fax, :string, default: "none"
  end
end
