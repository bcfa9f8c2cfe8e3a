class AddIndex < ActiveRecord::Migration[6.1]
  def change
    add_index :posts, :published_at, order: :desc
  end
end
