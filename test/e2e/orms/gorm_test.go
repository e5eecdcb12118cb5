package orms

import (
	"database/sql"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/jackc/pgx/v5/pgconn"
	"gorm.io/driver/postgres"
	"gorm.io/gorm"
	"gorm.io/gorm/clause"
	"gorm.io/gorm/logger"
)

type Author struct {
	gorm.Model
	Email  string `gorm:"unique;size:80;not null"`
	Name   string `gorm:"size:40;default:nobody;comment:as printed"`
	Credit int    `gorm:"default:10;check:credit >= 0"`
	Books  []Book `gorm:"constraint:OnUpdate:CASCADE,OnDelete:CASCADE"`
}

type Book struct {
	ID       uint
	AuthorID uint `gorm:"uniqueIndex:one_title"`
	Author   *Author
	Title    string         `gorm:"uniqueIndex:one_title"`
	Price    float64        `gorm:"precision:8;scale:2"`
	Detail   map[string]int `gorm:"type:jsonb;serializer:json"`
	Tags     []Tag          `gorm:"many2many:book_tags"`
}

type Tag struct {
	ID   uint
	Name string `gorm:"size:20;uniqueIndex"`
}

// laterTag is Tag in the application's next version.
type laterTag struct {
	ID    uint
	Name  string    `gorm:"size:60;uniqueIndex;not null"`
	Slug  *string   `gorm:"unique"`
	Shown bool      `gorm:"default:true;not null;index"`
	Since time.Time `gorm:"default:now()"`
}

func (laterTag) TableName() string { return "tags" }

// shop is the GORM application.
type shop struct {
	t   *testing.T
	db  *gorm.DB
	out strings.Builder
}

func TestGORM(t *testing.T) {
	t.Parallel()
	s := &shop{t: t}
	var err error
	s.db, err = gorm.Open(postgres.Open(start(t)), &gorm.Config{Logger: logger.Discard})
	s.must(err)
	pool, err := s.db.DB()
	s.must(err)
	defer pool.Close()

	s.must(s.db.AutoMigrate(&Author{}, &Book{}, &Tag{}))
	s.rows()
	s.constraints()
	s.transactions()
	s.migrate()
	s.introspect()
	s.must(s.db.Migrator().DropTable(&Author{}, &Book{}, &Tag{}, "book_tags"))
	s.introspect()
	compare(t, "gorm", s.out.String())
}

func (s *shop) say(what ...any) { fmt.Fprintln(&s.out, what...) }

func (s *shop) must(err error) {
	s.t.Helper()
	if err != nil {
		s.t.Fatalf("%v, after:\n%s", err, &s.out)
	}
}

func (s *shop) rows() {
	mary := Author{Email: "mary@example.com", Name: "Mary", Books: []Book{
		{Title: "Frankenstein", Price: 9.5, Detail: map[string]int{"pages": 280}, Tags: []Tag{{Name: "gothic"}, {Name: "novel"}}},
		{Title: "Mathilda", Price: 4.25},
	}}
	s.must(s.db.Create(&mary).Error)
	var percy Author
	s.must(s.db.FirstOrCreate(&percy, Author{Email: "percy@example.com"}).Error)
	s.say("created:", mary.ID, mary.Books[1].ID, percy.ID, percy.Name, percy.Credit)

	again := Author{Email: percy.Email, Name: "Percy"}
	s.must(s.db.Clauses(clause.OnConflict{Columns: []clause.Column{{Name: "email"}}, UpdateAll: true}).Create(&again).Error)
	s.say("upsert:", again.ID, again.Name)
	s.must(s.db.Model(&mary.Books[1]).Association("Tags").Replace(mary.Books[0].Tags[1:]))
	s.must(s.db.Save(&mary).Error)

	var books []Book
	s.must(s.db.Joins("Author").Preload("Tags").Order("title").Limit(5).Find(&books).Error)
	for _, b := range books {
		s.say("book:", b.Title, b.Author.Name, b.Price, b.Detail, len(b.Tags))
	}
	s.must(s.db.Delete(&percy).Error)
	s.say("deleted softly:", s.db.First(&Author{}, percy.ID).Error, s.db.Unscoped().First(&Author{}, percy.ID).Error)
}

func (s *shop) constraints() {
	for _, r := range []*gorm.DB{
		s.db.Create(&Author{Email: "mary@example.com"}),
		s.db.Create(&Book{AuthorID: 1, Title: "Mathilda"}),
		s.db.Create(&Book{AuthorID: 99, Title: "Nobody's"}),
		s.db.Delete(&Tag{ID: 1}),
		s.db.Model(&Author{}).Where("id = ?", 1).Update("credit", -1),
		s.db.Model(&Author{}).Where("id = ?", 1).Update("email", nil),
	} {
		e, ok := errors.AsType[*pgconn.PgError](r.Error)
		if !ok {
			s.t.Fatalf("got %v, want an error of the server, after:\n%s", r.Error, &s.out)
		}
		s.say("refused:", e.TableName, e.ConstraintName+e.ColumnName, e)
	}
}

func (s *shop) transactions() {
	var a Author
	for try := 1; ; try++ {
		err := s.db.Transaction(func(tx *gorm.DB) error {
			s.must(tx.First(&a, 1).Error)
			if try == 1 { // another connection causes a conflict
				s.must(s.db.Model(&Author{}).Where("id = 1").Update("credit", gorm.Expr("credit + ?", 5)).Error)
			}
			return tx.Model(&a).Update("credit", a.Credit-1).Error
		}, &sql.TxOptions{Isolation: sql.LevelRepeatableRead})
		if e, ok := errors.AsType[*pgconn.PgError](err); !ok || e.Code != "40001" || try == 5 {
			s.say("tries:", try, err)
			break
		}
	}
	s.must(s.db.Transaction(func(tx *gorm.DB) error {
		s.must(tx.Clauses(clause.Locking{Strength: "UPDATE"}).First(&a, 1).Error)
		s.say("nested:", tx.Transaction(func(tx *gorm.DB) error { return tx.Create(&[]Tag{{Name: "lost"}, {Name: "novel"}}).Error }))
		return tx.Create(&Tag{Name: "kept"}).Error
	}))
	var tags []string
	s.must(s.db.Model(&Tag{}).Order("name").Pluck("name", &tags).Error)
	s.say("committed:", a.Credit, tags)
}

// migrate prints the statements that GORM's migrator runs, for unchanged and for changed models.
func (s *shop) migrate() {
	s.must(s.db.Callback().Raw().Register("say", func(db *gorm.DB) { s.say("migrate:", db.Statement.SQL.String()) }))
	s.must(s.db.AutoMigrate(&Author{}, &Book{}, &Tag{}))
	s.must(s.db.AutoMigrate(&laterTag{}))
	m := s.db.Migrator()
	s.must(m.RenameColumn(&Book{}, "price", "cost"))
	s.must(m.RenameIndex(&Book{}, "one_title", "titles"))
	s.must(m.DropColumn(&Book{}, "detail"))
	s.must(m.DropConstraint(&Author{}, "chk_authors_credit"))
	s.must(m.DropIndex(&Author{}, "DeletedAt"))
	s.must(s.db.Callback().Raw().Remove("say"))
}

func (s *shop) introspect() {
	m := s.db.Migrator()
	tables, err := m.GetTables()
	s.must(err)
	var lines []string
	for _, table := range tables {
		columns, err := m.ColumnTypes(table)
		s.must(err)
		for _, c := range columns {
			lines = append(lines, fmt.Sprintln(table, "column", c.Name(), known(c.ColumnType()), "key", known(c.PrimaryKey()),
				"serial", known(c.AutoIncrement()), "unique", known(c.Unique()), "null", known(c.Nullable()),
				known(c.Length()), known(c.DefaultValue()), known(c.Comment())))
		}
		indexes, err := m.GetIndexes(table)
		s.must(err)
		for _, x := range indexes {
			lines = append(lines, fmt.Sprintln(table, "index", x.Name(), slices.Sorted(slices.Values(x.Columns())), known(x.Unique())))
		}
	}
	slices.Sort(lines)
	s.say(strings.Join(lines, "")+"tables:", len(tables))
}

func known(v any, ok bool) any {
	if !ok {
		return "-"
	}
	return v
}
