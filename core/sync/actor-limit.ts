/**
 * A cluster keeps a record of every actor that has ever written, and has room for a fixed number. Nodes drop the versions
 * of any further actor. So new hosts are refused well before that, and then the first write of each new actor.
 */

/** This limit bounds the memory that a peer can fill by making up actors, and the lists of actors in messages. */
export const maxActors = 65_536;

/** A node that knows this many actors refuses to write as a new one. The margin is for actors that begin elsewhere meanwhile. */
export const maxActorsForWrites = maxActors - 1024;

/** A certificate issuer that knows this many actors admits no host. The margin is for members that are rebuilt or restored. */
export const maxActorsForJoins = maxActors - 4096;

/** From this many actors on, nodes report a problem to the operator. */
export const manyActors = maxActors / 2;

export const actorsRemedy = "move the data to a new cluster, with patina export and patina import";

export function actorsText(count: number): string {
  return `the cluster has had ${count} actors, and has room for ${maxActors}`;
}
