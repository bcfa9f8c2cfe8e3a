/**
 * Lets `using` close a connection at the end of its scope. Not for a `close` that may fail: after another error, `using`
 * throws a `SuppressedError`, which has the code of neither.
 */
export function closing<T extends { close(): unknown }>(opened: T): T & Disposable {
  return Object.assign(opened, { [Symbol.dispose]: () => void opened.close() });
}
