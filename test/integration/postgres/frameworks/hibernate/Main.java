import jakarta.persistence.*;
import java.math.BigDecimal;
import java.time.*;
import java.util.*;
import java.util.function.Function;
import org.hibernate.Session;
import org.hibernate.SessionFactory;
import org.hibernate.cfg.Configuration;
import org.hibernate.exception.ConstraintViolationException;

enum Status { NEW, LIVE }

@Entity
class Author {
  @Id @GeneratedValue(strategy = GenerationType.IDENTITY) Integer id;
  @Column(unique = true) String name;
  @OneToMany(mappedBy = "author", cascade = CascadeType.ALL) List<Post> posts = new ArrayList<>();
}

@Entity
class Post {
  @Id @GeneratedValue Long id;
  @Version int version;
  @ManyToOne Author author;
  String title;
  Status status = Status.NEW;
  @Enumerated(EnumType.STRING) Status review = Status.NEW;
  int likes;
  float rating = 0.1f;
  BigDecimal price;
  Instant published;
  LocalDateTime due = LocalDateTime.of(2024, 7, 1, 0, 30);
  LocalDate written = LocalDate.of(2024, 2, 29);

  public String toString() {
    return List.of(title, author.name, version, status, review, likes, rating, price, published, due, written).toString();
  }
}

public class Main {
  static SessionFactory factory;

  static void step(String name, Function<Session, Object> work) {
    try {
      System.out.println(name + ": " + factory.fromTransaction(work));
    } catch (RuntimeException error) {
      System.out.println(name + ": failed: " + error.toString().replace('\n', ' '));
    }
  }

  static Author create(Session db, String name) {
    var author = new Author();
    author.name = name;
    for (int i = 1; i <= 3; i++) {
      var post = new Post();
      post.author = author;
      post.title = name + " " + i;
      post.price = BigDecimal.valueOf(995 * i, 2);
      post.published = Instant.parse("2024-03-0" + i + "T23:30:00Z");
      author.posts.add(post);
    }
    db.persist(author);
    return author;
  }

  static Optional<Author> find(Session db, String name) {
    return db.createQuery("from Author where name = :name", Author.class).setParameter("name", name).uniqueResultOptional();
  }

  public static void main(String[] args) {
    var env = System.getenv();
    factory = new Configuration().addAnnotatedClass(Author.class).addAnnotatedClass(Post.class)
        .setProperty("hibernate.connection.url", "jdbc:postgresql://%s:%s/%s".formatted(env.get("PGHOST"), env.get("PGPORT"), env.get("PGDATABASE")))
        .setProperty("hibernate.connection.username", env.get("PGUSER"))
        .buildSessionFactory();
    switch (args[0]) {
      case "migrate" -> {
        factory.getSchemaManager().exportMappedObjects(false);
        step("seed", db -> create(db, "seed").posts);
      }
      case "first" -> {
        step("validate", db -> {
          factory.getSchemaManager().validateMappedObjects();
          return "done";
        });
        step("create", db -> create(db, "ann").posts);
        step("update", db -> db.createMutationQuery("update Post set likes = likes + 1, price = price * 1.19").executeUpdate());
      }
      default -> {
        step("create more", db -> create(db, "bob").posts);
        step("edit", db -> {
          var post = db.createQuery("from Post where title = 'ann 1'", Post.class).setLockMode(LockModeType.PESSIMISTIC_WRITE).getSingleResult();
          post.likes++;
          post.status = Status.LIVE;
          return post;
        });
        try {
          factory.inTransaction(db -> create(db, "ann"));
        } catch (ConstraintViolationException error) {
          System.out.println("unique violation: " + error.getConstraintName());
        }
        step("find or create", db -> find(db, "cy").orElseGet(() -> create(db, "cy")).name);
        step("list page", db -> db.createQuery("from Post join fetch author order by published desc, title", Post.class).setFirstResult(6).setMaxResults(4).list());
        step("totals", db -> db.createQuery("select status, count(*), sum(price), max(published) from Post group by status order by status", List.class).list());
        step("time zone", db -> db.createQuery("select title from Post where day(published) = 2 order by title", String.class).list());
        step("delete", db -> {
          db.remove(find(db, "ann").get());
          return db.createQuery("select count(*) from Post", Long.class).getSingleResult();
        });
      }
    }
    factory.close();
  }
}
