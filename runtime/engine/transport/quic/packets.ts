/** Packet sizes, and what a UDP packet's first bytes reveal before any key is known (RFC 9000, section 17). */

/** The length of every connection id that a node issues. Long enough that ids cannot be guessed and do not collide. */
export const connectionIdBytes = 8;

/** QUIC's minimum size for an Initial packet. A smaller one could be used for an amplification attack. */
export const minInitialBytes = 1200;

/** Packets of this size fit through most tunnels. A connection tries it unless a larger one is known to pass. */
export const basePacketBytes = 1350;

/** UDP payload sizes for Ethernet (1,500 bytes) and jumbo frames (9,000), less the IPv6 and UDP headers. */
export const wellKnownBytes = [1500 - 48, 9000 - 48] as const;

/** The longest packet that quiche makes. */
export const maxPacketBytes = 16_383;

/** The overhead around a datagram: packet header, authentication tag and datagram frame header. */
export const datagramOverheadBytes = 1 + connectionIdBytes + 4 + 16 + 3;

export type PacketForm = "long" | "short" | "other";

export function formOf(packet: Uint8Array): PacketForm {
  const first = packet[0] ?? 0;
  if ((first & 0x80) !== 0) return "long";
  // Packets without the fixed bit are not QUIC. Path probes are among them.
  return (first & 0x40) !== 0 && packet.length > connectionIdBytes ? "short" : "other";
}
