class FillHandles < ActiveRecord::Migration[6.1]
  def change
    add_column :authors, :handle, :string
    up_only do
      Author.reset_column_information
      Author.find_each { |author| author.update!(handle: author.name.downcase) }
    end
    change_column_default :authors, :handle, from: nil, to: ""
    change_column_null :authors, :handle, false
  end
end
