/** Puts commas between the thousands of a whole number, whatever the host's locale. */
export function groupDigits(whole: number | string): string {
  return String(whole).replace(/\B(?=(\d{3})+$)/g, ",");
}
