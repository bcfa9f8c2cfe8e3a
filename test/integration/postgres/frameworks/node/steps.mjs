export const part = process.argv[2];
export const url = process.env.DATABASE_URL;

export async function step(name, work) {
  try {
    console.log(`${name}: ${JSON.stringify(await work())}`);
  } catch (error) {
    console.log(`${name}: failed: ${JSON.stringify(error.message)}`);
  }
}

export const postsOf = (name) =>
  [1, 2, 3].map((n) => ({
    title: `${name} ${n}`,
    price: (9.95 * n).toFixed(2),
    meta: { n },
    published: new Date(Date.UTC(2024, 2, n, 23, 30)),
  }));

/** A post without its generated key and the time of its creation. */
export const shown = (post) => [
  typeof post.id,
  post.title,
  post.status,
  post.likes,
  post.price,
  post.meta,
  post.published,
  post.author?.name,
];
