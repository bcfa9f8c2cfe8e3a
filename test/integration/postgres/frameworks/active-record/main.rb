require "logger"
require "active_record"
require "active_support/all"

ActiveRecord::Base.establish_connection

class Author < ActiveRecord::Base
  has_many :posts, dependent: :destroy
end

class Post < ActiveRecord::Base
  belongs_to :author, counter_cache: true, touch: true
  enum status: %i[draft live]
  attribute :reading, :interval # The default from Rails 7 on.
end

def step(name)
  puts "#{name}: #{yield.to_json}"
rescue => error
  puts "#{name}: failed: #{error.message.inspect}"
end

def create(name)
  posts = (1..3).map do |i|
    Post.new(title: "#{name} #{i}", price: "9.95".to_d * i, meta: { n: i }, reading: i.minutes, published_at: Time.utc(2024, 3, i, 23, 30))
  end
  Author.create!(name: name, posts: posts).reload.slice(:name, :active, :posts_count)
end

ActiveRecord::Migration.verbose = false # It would print durations.
migrations = ActiveRecord::Base.connection.migration_context

case ARGV[0]
when "migrate"
  migrations.migrate(1)
  Class.new(ActiveRecord::Base) { self.table_name = "articles" }
    .create!(author_id: Author.create!(full_name: "Old", fax: "555").id, price: 1.5)
  step("migrate") { migrations.migrate.map(&:name) }
  step("one step back") { [migrations.rollback.map(&:name), Author.pluck(:fax)] }
  step("forward again") { migrations.migrate.map(&:name) }
  Author.reset_column_information
  step("seed") { create("seed") }
when "first"
  step("no pending migration") { migrations.needs_migration? }
  step("migration lock") { migrations.migrate }
  step("defaults") { [Author.new, Post.new] }
  step("create") { create("ann") }
  step("update") { Post.update_all("likes = likes + 1, price = price * 1.19") }
else
  posts = Post.order(:title)
  step("migrated rows") { Author.order(:name).pluck(:name, :active, :handle) }
  ActiveRecord::SchemaDumper.dump
  step("create more") { create("bob") }
  step("edit") do
    post = posts.first
    post.with_lock { post.update!(likes: post.likes + 1, status: :live) }
    Post.live.pluck(:title, :likes, :lock_version)
  end
  step("unique violation") do
    Author.transaction { Author.create!([{ name: "lost" }, { name: "ann" }]) }
  rescue ActiveRecord::RecordNotUnique => error
    [error.message, Author.count]
  end
  step("find or create") { %w[ann cy].map { |name| Author.find_or_create_by!(name: name).posts_count } }
  step("upsert") { Author.upsert({ name: "cy", created_at: Time.now, updated_at: Time.now }, unique_by: :name, returning: [:name]) }
  step("list page") do
    Post.includes(:author).order(published_at: :desc, title: :asc).limit(4).offset(4)
      .map { |post| [post.author.name, post.slice(:title, :status, :price, :meta, :reading, :published_at)] }
  end
  step("totals") { Post.joins(:author).group(:name).order(:name).sum(:price) }
  step("batches") { Post.where(created_at: 1.day.ago..).find_each(batch_size: 4).map(&:title).sort }
  step("JSON") { posts.where("meta @> ?", { n: 2 }.to_json).pluck(:title) }
  step("explain") { posts.explain.include?("QUERY PLAN") }
  step("reset keys") { Post.connection.reset_pk_sequence!("posts") && create("dee") }
  step("delete") { Author.find_by!(name: "ann").destroy! && Post.where("title LIKE 'ann%'").count }
end
