/** The accepted forms of a statement, for error messages. */
export const statementForms =
  'a statement must be "sql", ["sql", [params]], ["sql", {":name": value}], {"query": "sql", "params": […]} or {"query": "sql", "named_params": {…}}';
