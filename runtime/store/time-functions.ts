/** SQLite's date and time functions, each with the positions of its time arguments. An omitted first one means now. */
export const timeFunctions: Readonly<Record<string, readonly number[]>> = {
  date: [0],
  time: [0],
  datetime: [0],
  julianday: [0],
  unixepoch: [0],
  strftime: [1],
  timediff: [0, 1],
};
