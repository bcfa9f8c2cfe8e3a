/** How the user would type this program. Only if npm has started it may it be missing from the PATH. */
export const programName = process.env["npm_execpath"] === undefined ? "patina" : "npx patina";
