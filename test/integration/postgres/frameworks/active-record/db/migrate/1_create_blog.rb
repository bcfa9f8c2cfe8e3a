class CreateBlog < ActiveRecord::Migration[6.1]
  def change
    create_table :authors do |t|
      t.string :name, null: false, index: { unique: true }
      t.boolean :active, default: true
      t.integer :posts_count, default: 0
      t.timestamps
    end
    create_table :posts do |t|
      t.references :author, null: false, foreign_key: true
      t.string :title, default: "untitled"
      t.integer :status, :likes, :lock_version, default: 0
      t.decimal :price, precision: 10, scale: 2
      t.jsonb :meta, default: {}
      t.interval :reading
      t.datetime :published_at, index: true
      t.timestamps
    end
  end
end
