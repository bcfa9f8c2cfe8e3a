/**
 * The interface of a network that injects partitions, loss and delay between real nodes on one machine. It is implemented by
 * proxies on any system, or by kernel namespaces where permitted.
 */
import type { NodePlace } from "./cluster-files.ts";

/** The loss and delay between two nodes. */
export interface Weather {
  /** The fraction of packets lost, 0 to 1. */
  readonly loss: number;
  /** Added to each packet, uniformly between the two, so that packets overtake one another. */
  readonly delayMs: readonly [least: number, most: number];
  /** The bandwidth from one node to another; in namespaces, to all others. Default: unlimited. */
  readonly bytesPerSec?: number;
}

export const fair: Weather = { loss: 0, delayMs: [0, 0] };

export interface BadNetwork {
  readonly name: string;
  /** Whether `weather` does anything here. */
  readonly hasWeather: boolean;
  place(node: number): NodePlace;
  /** A wrapper command for starting a node; empty if none is needed. */
  under(node: number): readonly string[];
  /** Called with the nodes' listen addresses, once they are known. */
  connect(gossip: readonly string[]): void;
  /** Partitions the network into these groups. Every node must be in one of them. */
  cut(groups: readonly (readonly number[])[]): void;
  weather(weather: Weather): void;
  /** Removes all partitions, loss and delay. */
  heal(): void;
  close(): Promise<void>;
}
