class RequireStars < ActiveRecord::Migration[6.1]
  def change
    change_column_null :memos, :stars, false, 0
    reversible do |way|
      way.up { change_column :memos, :stars, :decimal, precision: 4, scale: 1, default: -1 }
      way.down { change_column :memos, :stars, :integer, default: -1 }
    end
  end
end
