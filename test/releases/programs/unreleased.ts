/** Uses every value that is new since the last release. At the next release it becomes that release's program. */
// oxlint-disable-next-line unicorn/require-module-specifiers -- nothing is new yet, and the file must be a module
export {};
