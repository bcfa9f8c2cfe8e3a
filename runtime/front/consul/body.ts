/** Parses the body of a Consul API request. Clients send JSON under any Content-Type, or none. */
import { Refusal } from "./reply.ts";

/** @throws Refusal */
export function jsonOf(body: Buffer | string): unknown {
  try {
    return JSON.parse(body.toString());
  } catch (error) {
    throw new Refusal(400, `the body is not JSON: ${(error as Error).message}`);
  }
}
