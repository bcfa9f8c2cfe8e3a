/** The wording that reports a wrong host clock in the log, in the list of problems and in errors for clients. */

/** @param seconds how far the clock is ahead of most peers' clocks; negative if it is behind */
export function clockOffText(seconds: number): string {
  const side = seconds > 0 ? "ahead of" : "behind";
  return `this machine's clock is ${Math.abs(seconds)} s ${side} those of its peers`;
}

export const clockOffRemedy = "set it, and synchronize it with NTP or chrony";
