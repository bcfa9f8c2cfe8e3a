package main

import (
	"fmt"
	"os"
	"time"

	"gorm.io/driver/postgres"
	"gorm.io/gorm"
	"gorm.io/gorm/clause"
	"gorm.io/gorm/logger"
)

type Author struct {
	gorm.Model
	Name   string `gorm:"uniqueIndex"`
	Active bool   `gorm:"default:true"`
	Posts  []Post
}

type Post struct {
	gorm.Model
	AuthorID  uint
	Author    Author
	Title     string
	Status    string `gorm:"default:new;check:status IN ('new', 'live')"`
	Likes     int32
	Price     float64
	Published time.Time
}

func (p Post) String() string {
	return fmt.Sprint([]any{p.Title, p.Author.Name, p.Status, p.Likes, p.Price, p.Published})
}

func step[T any](name string, err error, result *T) {
	if err != nil {
		fmt.Printf("%s: failed: %q\n", name, err)
	} else {
		fmt.Printf("%s: %v\n", name, *result)
	}
}

func main() {
	db, err := gorm.Open(postgres.Open(os.Getenv("DATABASE_URL")), &gorm.Config{Logger: logger.Discard})
	if err != nil {
		panic(err)
	}
	var post Post
	var posts []Post
	var count int64
	create := func(name string) error {
		author := Author{Name: name}
		for i := 1; i <= 3; i++ {
			published := time.Date(2024, 3, i, 23, 30, 0, 0, time.Local)
			// 0.1 * 3 has 17 digits.
			author.Posts = append(author.Posts, Post{Title: fmt.Sprint(name, " ", i), Price: 0.1 * float64(i), Published: published})
		}
		if err := db.Create(&author).Error; err != nil {
			return err
		}
		return db.Model(&author).Order("title").Association("Posts").Find(&posts)
	}
	switch os.Args[1] {
	case "migrate":
		step("AutoMigrate", db.AutoMigrate(&Author{}, &Post{}), &count)
		step("seed", create("seed"), &posts)
	case "first":
		step("AutoMigrate", db.AutoMigrate(&Author{}, &Post{}), &count)
		step("create", create("ann"), &posts)
		updated := db.Model(&Post{}).Where("price > ?", 0).Update("likes", gorm.Expr("likes + ?", 1))
		step("update", updated.Error, &updated.RowsAffected)
	default:
		step("create more", create("bob"), &posts)
		step("edit", db.Transaction(func(tx *gorm.DB) error {
			if err := tx.Clauses(clause.Locking{Strength: "UPDATE"}).First(&post, "title = ?", "ann 1").Error; err != nil {
				return err
			}
			post.Likes++
			post.Status = "live"
			return tx.Save(&post).Error
		}), &post)
		fmt.Println("unique violation:", create("ann"))
		for _, name := range []string{"ann", "cy"} {
			found := db.FirstOrCreate(&Author{}, Author{Name: name})
			step("find or create "+name, found.Error, &found.RowsAffected)
		}
		step("list page", db.Joins("Author").Order("published DESC, title").Limit(4).Offset(4).Find(&posts).Error, &posts)
		var totals []map[string]any
		step("totals", db.Model(&Post{}).Select("status, sum(likes), max(published)").Group("status").Order("status").Scan(&totals).Error, &totals)
		deleted := db.Delete(&post)
		step("delete", deleted.Error, &deleted.RowsAffected)
		step("count", db.Model(&Post{}).Count(&count).Error, &count)
	}
}
