# What becomes of a table with rows over the years.
class ChangeNotes < ActiveRecord::Migration[6.1]
  def change
    add_reference :notes, :book, foreign_key: { on_delete: :nullify }
    add_column :notes, :state, :string, default: "new", null: false, comment: "as shown"
    add_timestamps :notes, default: -> { "CURRENT_TIMESTAMP" }
    change_column_default :notes, :stars, from: nil, to: -1
    up_only { change_column :notes, :title, :text }
    rename_column :notes, :title, :subject
    rename_table :notes, :memos
  end
end
