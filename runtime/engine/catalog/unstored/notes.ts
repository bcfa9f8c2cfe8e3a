/**
 * Sends and collects notes on the main thread. A note (`core/stall`) announces a change of a node's catalog rows that members may
 * not have stored yet. Notes that arrive before the catalog is open are kept.
 */
import type { OwnNote } from "../../../../core/stall/own-notes.ts";

export type TellNotes = (notes: readonly OwnNote[], withdrawn: readonly string[]) => void;

export class Notes {
  /** Reports changes of this node's own rows. */
  readonly tell: TellNotes;
  /** The values that the file may lack, by the address of their member and by key. */
  readonly heard = new Map<string, ReadonlyMap<string, string>>();
  changed: (member: string) => void = () => {};

  constructor(tell: TellNotes) {
    this.tell = tell;
  }

  take(member: string, values: ReadonlyMap<string, string>): void {
    if (values.size === 0) this.heard.delete(member);
    else this.heard.set(member, values);
    this.changed(member);
  }
}
