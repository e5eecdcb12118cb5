# A shop on ActiveRecord.
require "active_record"

ActiveRecord::Base.establish_connection(adapter: "postgresql", encoding: "unicode")
ActiveRecord::Migration.verbose = false

class Author < ActiveRecord::Base
  has_many :books, dependent: :destroy
end

class Book < ActiveRecord::Base
  belongs_to :author, counter_cache: true, touch: true
  has_and_belongs_to_many :tags
end

class Tag < ActiveRecord::Base
  validates :name, uniqueness: { case_sensitive: false }
end

def db = ActiveRecord::Base.connection

def rows
  tags = Tag.create!([{ name: "gothic" }, { name: "novel" }])
  mary = Author.create!(email: "mary@example.com")
  mary.books.create!(title: "Frankenstein", price: 9.5, detail: { pages: 280 }, years: [1818, 1831], tags: tags)
  mary.books.create!(title: "Mathilda", tags: tags[1..])
  percy = Author.find_or_create_by!(email: "percy@example.com")
  percy.books.create!(title: "Ozymandias", tags: tags[..0])
  puts "created: #{mary.id} #{percy.id} #{mary.reload.books_count}, valid: #{Tag.new(name: 'NOVEL').valid?}"
  puts "upsert: #{Book.upsert({ author_id: 1, title: 'Mathilda', price: 4.25 }, unique_by: %i[author_id title]).rows}"
  Book.includes(:author).eager_load(:tags).order(:title).limit(5).each do |b|
    puts "book: #{b.title} #{b.author.email} #{b.price.to_f} #{b.detail} #{b.years} #{b.tags.map(&:name).sort}"
  end
  puts "sums: #{Author.joins(:books).group(:email).order(:email).sum(:price).transform_values(&:to_f)}"
  puts "batches: #{Book.where('detail @> ?', { pages: 280 }.to_json).find_each(batch_size: 1).map(&:title)}"
  percy.destroy!
  db.reset_pk_sequence!("books")
  puts "left: #{Book.count}, next: #{mary.books.create!(title: 'Valperga').id}"
end

def constraints
  [
    -> { Author.create!(email: "mary@example.com") },
    -> { Book.create!(author_id: 99) },
    -> { Author.delete(1) },
    -> { Author.update_all(credit: -1) },
    -> { Author.create! },
    -> { [Book.find(1), Book.find(1)].each { |b| b.update!(price: 7) } }
  ].each do |write|
    write.call
  rescue ActiveRecord::ActiveRecordError => e
    puts "refused: #{e.class} #{e.message.lines.first}"
  end
end

def transactions
  tries = 0
  begin
    Author.transaction(isolation: :repeatable_read) do
      mary = Author.find(1)
      # Another connection comes between.
      Thread.new { Author.update_counters(1, credit: 5) }.join if (tries += 1) == 1
      mary.update!(credit: mary.credit - 1)
    end
  rescue ActiveRecord::SerializationFailure
    tries < 5 ? retry : raise
  end
  Author.find(1).with_lock do
    puts "found: #{Author.create_or_find_by!(email: 'mary@example.com').id}"
    Tag.transaction(requires_new: true) do
      Tag.create!(name: "lost")
      raise ActiveRecord::Rollback
    end
    Tag.create!(name: "kept")
  end
  puts "tries: #{tries}, committed: #{Author.find(1).credit} #{Tag.order(:name).pluck(:name)}"
end

def enums
  db.execute("CREATE TYPE cover AS ENUM ('soft', 'hard')")
  db.add_column :books, :cover, :cover, default: "soft", null: false
  Book.reset_column_information
  Book.first.update!(cover: "hard")
  puts "covers: #{Book.columns_hash['cover'].type} #{Book.new.cover} #{Book.where(cover: %w[soft hard]).order(:cover).pluck(:cover)}"
  db.remove_column :books, :cover
  db.execute("DROP TYPE cover")
end

def schema = ActiveRecord::SchemaDumper.dump(db, StringIO.new).string.lines.grep_v(/^\s*(#|enable_extension|$)/).join

migrations = ActiveRecord::MigrationContext.new("migrate", ActiveRecord::SchemaMigration)
migrations.migrate
rows
constraints
transactions
enums
puts dumped = schema
db.truncate_tables(*db.tables)
puts "truncated: #{Book.count}"
eval(dumped) # as db:schema:load does, over the tables that there are
puts "loaded the same: #{schema == dumped}"
migrations.migrate(0)
puts "tables: #{db.tables.sort}"
