class CreateBlog < ActiveRecord::Migration[6.1]
  def change
    create_table :authors do |t|
      t.string :full_name, null: false, index: { unique: true }
      t.string :fax, default: "none"
      t.integer :posts_count, default: 0
      t.timestamps
    end
    create_table :articles do |t|
      t.references :author, null: false
      t.string :title, default: "untitled"
      t.integer :status, :likes, :lock_version, default: 0
      t.decimal :price, precision: 10, scale: 2
      t.jsonb :meta, default: {}
      t.interval :reading
      t.datetime :published_at
      t.timestamps
    end
  end
end
