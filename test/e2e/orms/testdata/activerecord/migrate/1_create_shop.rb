class CreateShop < ActiveRecord::Migration[6.1]
  def change
    up_only { enable_extension "plpgsql" } # as in every schema.rb
    create_table :authors do |t|
      t.string :email, null: false, index: { unique: true }
      t.integer :credit, default: 10
      t.integer :books_count, default: 0, null: false
      t.timestamps
      t.check_constraint "credit >= 0", name: "solvent"
    end
    create_table :books, comment: "what is sold" do |t|
      t.references :author, null: false, foreign_key: true
      t.string :title
      t.decimal :price, precision: 8, scale: 2, default: 1
      t.jsonb :detail, default: {}
      t.integer :years, array: true, default: []
      t.integer :lock_version, default: 0
      t.index %i[author_id title], unique: true
      t.index :price, order: :desc, where: "price > 0"
    end
    create_table :tags, id: :uuid do |t|
      t.string :name
      t.index "lower(name)", unique: true
    end
    create_table :books_tags, id: false do |t|
      t.references :book, foreign_key: { on_delete: :cascade }
      t.references :tag, type: :uuid, foreign_key: true
    end
    create_table :notes do |t|
      t.string :title, limit: 20, index: true
      t.integer :stars
    end
    up_only { execute "INSERT INTO notes (title, stars) VALUES ('a', 1), ('b', NULL)" }
  end
end
