/** The range from which `patina reseed` draws its ids: above the cluster ids that people choose. */
export const minReseedId = 2 ** 31;
export const maxReseedId = 2 ** 32 - 1;
