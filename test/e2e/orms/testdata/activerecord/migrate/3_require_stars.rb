class RequireStars < ActiveRecord::Migration[6.1]
  disable_ddl_transaction! # it fills in a value, and then alters the table

  def change
    change_column_null :memos, :stars, false, 0
  end
end
