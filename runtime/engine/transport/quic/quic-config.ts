/** Configures quiche, the QUIC library: mutual TLS 1.3, and limits on what a peer can make us buffer. */
import { Buffer } from "node:buffer";
// The package's main entry point would load a hundred files besides quiche.
import { quiche } from "@matrixai/quic/native/index.js";
import type { Credentials } from "../credentials.ts";
import { idleMs } from "../limits.ts";
import { announcedDelayMs } from "./ack-delay.ts";
import { maxPacketBytes } from "./packets.ts";

export type QuicheConfig = ReturnType<typeof quiche.Config.withBoringSslCtx>;
export type QuicheConnection = ReturnType<typeof quiche.Connection.connect>;

/** The protocol's name in the TLS handshake (ALPN). */
export const protocolName = "patina/1";

/** Flow control windows per lane and per connection: the most unread data that a receiver buffers. */
const laneWindowBytes = 4 * 1024 * 1024;
const connectionWindowBytes = 12 * 1024 * 1024;

/** Datagrams queued in each direction. Further ones are dropped, which datagrams allow. */
const datagramQueue = 512;

/**
 * The streams that a side may open. Control, host and sync are bidirectional; swim and gossip have one per direction.
 */
const sharedLanes = 3;
const ownLanes = 2;

/** @throws Error if BoringSSL rejects the certificates. */
export function makeConfig(credentials: Credentials): QuicheConfig {
  const { ca, cert, key } = credentials.tls;
  const config = quiche.Config.withBoringSslCtx(
    true,
    false,
    Buffer.from(ca),
    [Buffer.from(key)],
    [Buffer.from(cert)],
    "ed25519:ecdsa_secp256r1_sha256:ecdsa_secp384r1_sha384:rsa_pss_rsae_sha256",
  );
  config.setApplicationProtos([protocolName]);
  config.grease(false);
  // The session closes an idle connection gracefully before this timeout.
  config.setMaxIdleTimeout(idleMs + 60_000);
  config.setMaxAckDelay(announcedDelayMs);
  config.setInitialMaxData(connectionWindowBytes);
  config.setInitialMaxStreamDataBidiLocal(laneWindowBytes);
  config.setInitialMaxStreamDataBidiRemote(laneWindowBytes);
  config.setInitialMaxStreamDataUni(laneWindowBytes);
  config.setMaxConnectionWindow(connectionWindowBytes);
  config.setMaxStreamWindow(laneWindowBytes);
  config.setInitialMaxStreamsBidi(sharedLanes);
  config.setInitialMaxStreamsUni(ownLanes);
  config.enableDgram(true, datagramQueue, datagramQueue);
  config.setDisableActiveMigration(true);
  setPacketBytes(config, maxPacketBytes, maxPacketBytes);
  return config;
}

/**
 * Each side uses the smaller of its own send size and the peer's receive size; the dialling side knows the path. `sent`
 * must not exceed the size that will be agreed. See `connection-id.ts` for why.
 */
export function setPacketBytes(config: QuicheConfig, sent: number, taken: number): void {
  config.setMaxSendUdpPayloadSize(sent);
  config.setMaxRecvUdpPayloadSize(taken);
}
