/**
 * Node.js's HTTP server, loaded cheaply. `import "node:http"` reads every export of the module, and one of them loads
 * the client behind `fetch`: 5 MiB that no node uses. Importing types from "node:http" is fine.
 */
export const { createServer, ServerResponse, STATUS_CODES } = process.getBuiltinModule("node:http");
export type ServerResponse = InstanceType<typeof ServerResponse>;
