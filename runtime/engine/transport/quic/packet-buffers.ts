/**
 * Slabs for building outgoing packets. A slab is reused from its start once the kernel has taken all its packets. A
 * fast sender therefore creates no garbage, and an occasional sender keeps using the same few pages of memory.
 */
import { Buffer } from "node:buffer";

const slabBytes = 512 * 1024;
/** Free slabs kept for reuse. Any more are left to the garbage collector. */
const maxFree = 8;

export interface Slab {
  readonly bytes: Buffer;
  used: number;
  /** Packets that the kernel has not taken yet. */
  waiting: number;
  /** Called for each packet once the kernel has taken or refused it. */
  readonly taken: (error: Error | null) => void;
}

export class PacketBuffers {
  readonly #failed: (error: Error) => void;
  readonly #free: Slab[] = [];
  #current: Slab;

  constructor(failed: (error: Error) => void) {
    this.#failed = failed;
    this.#current = this.#make();
  }

  /** Returns a slab with this many bytes free after `used`. */
  room(bytes: number): Slab {
    if (this.#current.used + bytes <= slabBytes) return this.#current;
    const full = this.#current;
    this.#current = this.#free.pop() ?? this.#make();
    if (full.waiting === 0) this.#release(full);
    return this.#current;
  }

  #make(): Slab {
    const slab: Slab = {
      bytes: Buffer.allocUnsafeSlow(slabBytes),
      used: 0,
      waiting: 0,
      taken: (error) => {
        slab.waiting--;
        if (slab.waiting === 0) {
          if (slab === this.#current) slab.used = 0;
          else this.#release(slab);
        }
        if (error !== null) this.#failed(error);
      },
    };
    return slab;
  }

  #release(slab: Slab): void {
    slab.used = 0;
    if (this.#free.length < maxFree) this.#free.push(slab);
  }
}
