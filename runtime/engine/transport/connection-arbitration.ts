/**
 * How two nodes agree on a single connection. The rules, as seen by the side that was dialled:
 *
 * 1. A session must be authenticated: its certificate covers the address that it advertises.
 * 2. If there is no other connection between the two nodes, the new one is welcomed.
 * 3. If both dial at once, the connection dialled by the smaller address wins. That node holds the other's hello (first message)
 *    until its own dial succeeds or fails, so that the two connect even if only one of them can dial the other.
 * 4. If a connection exists, the new one is a duplicate. The exceptions: the peer says that it knows of none (`replace`), or it
 *    has a new instance id, which means it restarted and the old connection is dead.
 * 5. If the new connection is meant to take over (`move`), it is welcomed, the old one closes gracefully, and only then is the new
 *    one written to. If both sides move, the smaller address wins.
 *
 * Only hellos travel on a connection before it is welcomed, so refusing one loses no message. Two connections can still both be
 * welcomed, if both sides dial aliases by which they do not recognize each other. Again the smaller address wins, and the other
 * connection closes gracefully before the winner is written to.
 */
import { type Address, compareIds } from "../../../core/base/ids.ts";
import type { Control, Intent, Introduction } from "./control.ts";
import { otherClusterReason, protocolVersion } from "./control.ts";
import { addressRefusal } from "./credentials.ts";
import type { Dial } from "./dial.ts";
import { describeCertificate } from "../security/certificate-info.ts";
import { type Peers, type PeerState, succeeded } from "./peers.ts";
import { closeCodes } from "./pipe.ts";
import type { Session } from "./session.ts";
import type { Cause, Peer } from "./transport.ts";

export interface ArbitrationOwner {
  readonly peers: Peers;
  readonly self: Introduction;
  /** See `TransportEvents.refusesRelease` and `admit`. */
  whyNotAdmitted(who: Introduction): string | null;
  /** See `TransportEvents.refuses`. */
  refuses(session: Session): string | null;
  /** Reports a peer that is refused only for its cluster id. */
  metOtherCluster(who: Introduction): void;
  /** Counts and reports a rejected session. */
  turnedAway(session: Session, why: string): void;
  /** The session is ready to carry messages. */
  connected(peer: PeerState, session: Session): void;
  /** Dials the peer, to send what is queued for it. */
  connect(peer: PeerState, intent: Intent): void;
  /** One side or the other refused the dial, for this reason. */
  dialRefused(session: Session, why: string, cause: Cause): void;
}

export class ConnectionArbitration {
  readonly #owner: ArbitrationOwner;

  constructor(owner: ArbitrationOwner) {
    this.#owner = owner;
  }

  /** Handles the hello of a peer that dialled us. */
  hello(session: Session, who: Introduction, intent: Intent): void {
    const { self } = this.#owner;
    if (who.instance === self.instance || who.address === self.address) {
      this.#refuse(session, "self", `${self.address} is this very node`);
      return;
    }
    const refusal = this.#refusal(session, who);
    if (refusal !== null) {
      this.#owner.turnedAway(session, refusal);
      this.#refuse(session, "turnedAway", refusal);
      return;
    }
    const peer = this.#owner.peers.of(who.address);
    const old = peer.session;
    if (old !== null) {
      if (intent === "move" && old.instance === who.instance) {
        this.#acceptMove(peer, old, session, who);
        return;
      }
      const stale = intent === "replace" || old.instance !== who.instance || !old.usable;
      if (!stale) {
        this.#refuse(session, "duplicate", "a connection already exists");
        return;
      }
      old.abort(closeCodes.duplicate, "replaced by a newer connection");
    }
    if (peer.dial !== null) {
      if (compareIds(self.address, who.address) < 0) {
        peer.held?.session.abort(closeCodes.duplicate, "replaced by a newer connection");
        peer.held = { session, who };
        // A peer that has just started never got the first packets of this node's dial.
        peer.dial.retry(session.startedMs);
        return;
      }
      const { dial } = peer;
      peer.dial = null;
      dial.giveUp("the other side's connection is used");
    }
    this.#begin(peer, session, who);
  }

  /** Handles a hello for a connection that is to take over from `old`. */
  #acceptMove(peer: PeerState, old: Session, session: Session, who: Introduction): void {
    const ours = peer.move !== null && compareIds(this.#owner.self.address, who.address) < 0;
    if (ours || peer.next !== null) {
      this.#refuse(session, "duplicate", "another connection is about to take over");
      return;
    }
    peer.move?.giveUp("the other side's connection takes over");
    peer.move = null;
    this.#takeOver(peer, old, session, who);
  }

  #takeOver(peer: PeerState, old: Session, session: Session, who: Introduction): void {
    session.begin(identify(session, who), who, null);
    peer.next?.end();
    peer.next = session;
    old.end();
  }

  /** Handles the welcome from a peer that we dialled. */
  welcome(session: Session, who: Introduction): void {
    const { self, peers } = this.#owner;
    const to = session.dialledAs as Address;
    const refusal =
      who.instance === self.instance ? "it is this very node" : this.#refusal(session, who);
    if (refusal !== null) {
      if (who.instance !== self.instance) this.#owner.turnedAway(session, refusal);
      this.#owner.dialRefused(
        session,
        refusal,
        who.instance === self.instance ? "other" : "refusedHere",
      );
      session.abort(closeCodes.refused, refusal);
      return;
    }
    const dialler = peers.known(to);
    const dial = dialler === undefined ? null : dialOf(dialler, session);
    if (dialler === undefined || dial === null) {
      session.abort(closeCodes.duplicate, "the connection is no longer needed");
      return;
    }
    if (dialler.dial === dial) dialler.dial = null;
    else dialler.move = null;
    dial.won(session);
    const peer = peers.alias(to, who.address);
    if (peer.dial !== null) {
      const other = peer.dial;
      peer.dial = null;
      other.giveUp("the other side's connection is used");
    }
    for (const state of [dialler, peer]) this.#refuseHeld(state);
    const old = peer.session;
    if (old !== null && dial.intent === "move" && old.instance === who.instance) {
      this.#takeOver(peer, old, session, who);
      return;
    }
    const crossed = old?.usable && old.instance === who.instance && dial.intent !== "replace";
    if (old !== null && crossed) {
      this.#resolveCrossedDials(peer, old, session, who);
      return;
    }
    old?.abort(closeCodes.duplicate, "replaced by a newer connection");
    this.#begin(peer, session, who);
  }

  /** Both sides dialled, and the peer uses both `old` (its dial) and `session` (ours). Keeps one of them. */
  #resolveCrossedDials(peer: PeerState, old: Session, session: Session, who: Introduction): void {
    session.begin(identify(session, who), who, null);
    if (compareIds(this.#owner.self.address, who.address) < 0) {
      peer.next = session;
      old.end();
    } else {
      session.end();
    }
  }

  /** Handles the refusal from a peer that we dialled. */
  refused(session: Session, refusal: Extract<Control, { type: "refused" }>): void {
    const { peers } = this.#owner;
    const to = session.dialledAs as Address;
    if (refusal.code !== "duplicate") {
      this.#owner.dialRefused(
        session,
        `refused by the peer, with the reason ${JSON.stringify(refusal.reason)}`,
        refusal.code === "self" ? "other" : "refusedByPeer",
      );
      session.abort(closeCodes.done, "refused");
      return;
    }
    const dialler = peers.known(to);
    const dial = dialler?.dial ?? null;
    // The peer's own connection may have replaced this dial while the refusal was in flight.
    if (dialler === undefined || dial === null || !dial.has(session)) {
      session.abort(closeCodes.done, "refused");
      return;
    }
    const { certificate } = session.pipe;
    const unproven = certificate === null ? null : addressRefusal(certificate, refusal.address);
    if (unproven !== null) {
      // A peer must not redirect its queued messages to an address that its certificate does not cover.
      this.#owner.turnedAway(session, unproven);
      this.#owner.dialRefused(session, unproven, "refusedHere");
      session.abort(closeCodes.refused, unproven);
      return;
    }
    dialler.dial = null;
    dial.giveUp("the other side's connection is used");
    const peer = peers.alias(to, refusal.address);
    if (peer.session === null && peer.held === null && peer.dial === null) {
      this.#owner.connect(peer, "replace");
    } else {
      peer.session?.wake();
    }
  }

  /** After our own dial has failed, welcomes the session that was held for it. @returns whether there was one. */
  admitHeld(peer: PeerState): boolean {
    const { held } = peer;
    peer.held = null;
    if (held === null || held.session.state !== "meeting") return false;
    this.#begin(peer, held.session, held.who);
    return true;
  }

  #refuseHeld(peer: PeerState): void {
    const { held } = peer;
    peer.held = null;
    if (held !== null && held.session.state === "meeting") {
      this.#refuse(held.session, "duplicate", "this node's own connection is used");
    }
  }

  #begin(peer: PeerState, session: Session, who: Introduction): void {
    this.#use(peer, session);
    session.begin(identify(session, who), who, peer.outbox);
    this.#owner.connected(peer, session);
  }

  /** After the current session has closed, switches to the one waiting to take over. @returns whether there was one. */
  useNext(peer: PeerState): boolean {
    const { next } = peer;
    peer.next = null;
    if (next === null || !next.usable) return false;
    this.#use(peer, next);
    next.writeFrom(peer.outbox);
    this.#owner.connected(peer, next);
    return true;
  }

  #use(peer: PeerState, session: Session): void {
    peer.outbox.restart();
    peer.session = session;
    peer.overflowing.clear();
    succeeded(peer);
  }

  #refusal(session: Session, who: Introduction): string | null {
    const { self } = this.#owner;
    if (who.version !== protocolVersion) {
      return `it speaks version ${who.version} of the protocol, this node ${protocolVersion}`;
    }
    const { certificate } = session.pipe;
    const unproven = certificate === null ? null : addressRefusal(certificate, who.address);
    // Another cluster id can stop this node (RD16), so it counts only from a peer whose certificate is in order.
    const unfit = unproven ?? this.#owner.refuses(session);
    if (unfit !== null) return unfit;
    if (who.clusterId !== self.clusterId) {
      this.#owner.metOtherCluster(who);
      return otherClusterReason(who.clusterId, self.clusterId);
    }
    return this.#owner.whyNotAdmitted(who);
  }

  #refuse(
    session: Session,
    code: Extract<Control, { type: "refused" }>["code"],
    reason: string,
  ): void {
    session.refuse({ code, address: this.#owner.self.address, reason });
  }
}

/** The dial that a session belongs to: the peer's ordinary dial, or its move to a better connection. */
function dialOf(peer: PeerState, session: Session): Dial | null {
  if (peer.dial?.has(session)) return peer.dial;
  return peer.move?.has(session) ? peer.move : null;
}

function identify(session: Session, who: Introduction): Peer {
  const { certificate } = session.pipe;
  return {
    address: who.address,
    name: certificate === null ? null : describeCertificate(certificate).name,
  };
}
