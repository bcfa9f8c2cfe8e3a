/** Helpers that write SVG documents as text, and fit labels into a given width. */
export type Attributes = Readonly<Record<string, string | number | undefined>>;

export function element(name: string, attributes: Attributes, ...children: string[]): string {
  let text = `<${name}`;
  for (const [key, value] of Object.entries(attributes)) {
    if (value === undefined) continue;
    text += ` ${key}="${typeof value === "number" ? short(value) : escaped(value)}"`;
  }
  return children.length === 0 ? `${text}/>` : `${text}>${children.join("")}</${name}>`;
}

export function words(attributes: Attributes, text: string): string {
  return element("text", attributes, escaped(text));
}

export function svgDocument(
  title: string,
  width: number,
  height: number,
  parts: readonly string[],
): string {
  const head = {
    xmlns: "http://www.w3.org/2000/svg",
    viewBox: `0 0 ${width} ${height}`,
    width,
    height,
    "font-family": "Helvetica, Arial, sans-serif",
    role: "img",
  };
  const paper = element("rect", { width, height, fill: "#ffffff" });
  return `${element("svg", head, element("title", {}, escaped(title)), paper, parts.join(""))}\n`;
}

/** XML has no way to write most control characters, and a reader refuses the whole file for one. */
export function escaped(text: string): string {
  return text
    .replace(/(?![\t\n\r])[\p{Cc}\p{Cs}\uFFFE\uFFFF]/gu, "\uFFFD")
    .replaceAll("&", "&amp;")
    .replaceAll("<", "&lt;")
    .replaceAll(">", "&gt;")
    .replaceAll('"', "&quot;");
}

/** Tenths of a pixel are enough. */
export function short(n: number): string {
  return String(Math.round(n * 10) / 10);
}

/** Estimates the width in pixels. It cannot be exact, since the viewer chooses the font. */
export function textWidth(text: string, size: number): number {
  let ems = 0;
  for (const letter of text)
    ems += /[ !"'(),.:;[\]fijlrt]/.test(letter)
      ? 0.38
      : /[mwMW]|[^ -\u052f]/.test(letter)
        ? 1
        : 0.63;
  return ems * size;
}

/** The text, or as much of both its ends as fits: a call ends with its result. */
export function clipped(text: string, width: number, size: number): string {
  if (textWidth(text, size) <= width) return text;
  const half = (letters: string[]): string[] => {
    let used = 0;
    return letters.filter((letter) => (used += textWidth(letter, size)) <= (width - size) / 2);
  };
  return [...half(Array.from(text)), "…", ...half(Array.from(text).reverse()).reverse()].join("");
}

export function wrapped(text: string, width: number, size: number): string[] {
  const lines: string[] = [];
  for (const word of text.match(/\S+/g) ?? []) {
    const longer = `${lines.at(-1)} ${word}`;
    if (lines.length > 0 && textWidth(longer, size) <= width) lines[lines.length - 1] = longer;
    else lines.push(clipped(word, width, size));
  }
  return lines;
}
