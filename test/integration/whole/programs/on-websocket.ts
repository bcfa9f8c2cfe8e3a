/** Follows a live query as a web page does. */
const query = new URLSearchParams({ query: "SELECT count(*) FROM notes" });
const socket = new WebSocket(`ws://127.0.0.1:8080/v1/subscriptions?${query.toString()}`, [
  "patina",
]);
socket.addEventListener("message", ({ data }) => {
  console.log(data);
  if (String(data).includes("eoq")) socket.close();
});
