/** The limit for a hook that may build the manual's site. On a busy machine that can exceed the usual limit. */
export const siteBuildLimitMs = 1_200_000;
