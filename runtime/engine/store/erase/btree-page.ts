/** Finds the unused bytes of a b-tree page (sqlite.org/fileformat2.html, section 1.6), so that a purge can zero them. */

const [indexInterior, tableInterior, indexLeaf, tableLeaf] = [2, 5, 10, 13];
const pageTypes = [indexInterior, tableInterior, indexLeaf, tableLeaf];
/** The size of a page number, of a freeblock's header, and the least size of a cell. */
export const wordBytes = 4;

export interface PageUse {
  /** The ranges that SQLite never reads: the gap before the cells, the bodies of freeblocks, and fragments. */
  readonly unused: readonly (readonly [from: number, to: number])[];
  /** For each cell that does not fit the page, its first overflow page and the bytes that overflow. */
  readonly overflows: readonly (readonly [page: number, bytes: number])[];
}

/** By offset in the page: the size of the cell that begins there, or minus that of the freeblock. */
const sizes = new Int32Array(65_536);

/**
 * @param page without its reserved bytes
 * @param header the offset of the page's header
 * @returns null unless cells, freeblocks and fragments fill the content area exactly, as the header says
 */
export function useOf(page: Buffer, header: number): PageUse | null {
  const type = page[header] as number;
  if (!pageTypes.includes(type)) return null;
  const u16 = (at: number): number => ((page[at] as number) << 8) | (page[at + 1] as number);
  const pointers = header + (type < indexLeaf ? 12 : 8);
  const [cells, content] = [u16(header + 3), u16(header + 5) || 65_536];
  const gap = pointers + 2 * cells;
  if (gap > content) return null;

  sizes.fill(0, 0, page.length);
  const overflows: [number, number][] = [];
  for (let at = pointers; at < gap; at += 2)
    sizes[u16(at)] = cellBytes(page, type, u16(at), overflows);
  let parts = cells;
  for (let at = u16(header + 1); at !== 0; at = u16(at), parts++) {
    if (sizes[at] !== 0 || u16(at + 2) < wordBytes) return null;
    sizes[at] = -u16(at + 2);
  }

  const unused: [number, number][] = [[gap, content]];
  let fragments = page[header + 7] as number;
  let at = content;
  while (at < page.length) {
    const size = sizes[at] as number;
    if (size < 0) unused.push([at + wordBytes, at - size]);
    if (size !== 0) parts--;
    else {
      unused.push([at, at + 1]);
      fragments--;
    }
    at += Math.abs(size) || 1;
  }
  return at === page.length && parts === 0 && fragments === 0 ? { unused, overflows } : null;
}

function cellBytes(
  page: Buffer,
  type: number,
  cell: number,
  overflows: [number, number][],
): number {
  const first = type < indexLeaf ? cell + wordBytes : cell;
  let at = afterVarint(page, first);
  if (type === tableInterior) return at - cell;
  let payload = 0;
  for (let i = first; i < at; i++) payload = payload * 128 + ((page[i] as number) & 127);
  if (type === tableLeaf) at = afterVarint(page, at);

  const usable = page.length;
  const most = type === tableLeaf ? usable - 35 : Math.floor(((usable - 12) * 64) / 255) - 23;
  if (payload <= most) return Math.max(wordBytes, at + payload - cell);
  const least = Math.floor(((usable - 12) * 32) / 255) - 23;
  const rest = least + ((payload - least) % (usable - wordBytes));
  const local = rest <= most ? rest : least;
  const end = at + local + wordBytes;
  if (end <= usable) overflows.push([page.readUInt32BE(end - wordBytes), payload - local]);
  return end - cell;
}

function afterVarint(page: Buffer, from: number): number {
  let last = from;
  while (last < from + 8 && (page[last] as number) >= 128) last++;
  return last + 1;
}
