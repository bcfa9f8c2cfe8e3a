/** The breaks since the last release that are intended, as `typeBreaks` words them. The changelog has a step for each. */
export const removals: readonly RegExp[] = [
  // Custom stores, disks and settings need all the members of their types.
  /^\.\/(core|sim) (Full(Store|ReplicaConfig|StoreFactory|Disk|SqlStore)|Given\w+|RequiredOfStore) is gone$/,
  /^(Given\w+|SimStore|OwnInserts|takesSql\(store\)|Run\.world)\.\S+ is required now$/,
  /^AgentOptions\.loaded\.config\.\S+ is required now$/,
  // `operate` does what these did.
  /^(Agent\.node|NodeService)\.(changeSchema|undoSchema|adoptRows|orderCanary) is gone$/,
  // A second name, settings without effect, and what only messages of older nodes had or lacked.
  /\.(anew|nearLinks|shortcutMs|shortcutIntervalMs|gainMs|isUnordered) is gone$/,
  /^Replica\.retired\.message\(message\)\.step is required now$/,
  // Every store names its inserts, so nothing switches that on.
  /\.(nameLives|naming|namedLives|named_lives|allowDowngrade|readsNamedLives|hasOnlySample) is gone$/,
  /cannot be "(nameLives|complete)" any more$/,
  // The baseline replaces the records of where rows came from.
  /(\.| )(OwnInserts|Arrival|ownInserts|withOriginsOf|hasNamedLives|hasAbsentees) is gone$/,
  /\.(baseline|setBaseline|copyStripped|purgeWithinMinutes) is new and required$/,
  /cannot be "rebuilds" any more$/,
  // Properties see the programs, and a test with programs needs nothing else.
  /\((sim|client)\)\.(output|exits) is new and required$/,
  /^ClusterTest\.(schema|transactions) is optional now$/,
  // The manual shows neither the steps of a rebuild nor the store's thresholds.
  /^Agent\.node\.(accept|refuse)Snapshot|^SqliteStoreOptions\.thresholds\./,
  // The manual calls the classes within `Run.world` internal.
  /^Run\.world\.(reusedAddresses|readdress|numberByNodeId|snapshotDue|imageOf|rebuildFrom|tellState|lookedOver) is gone$/,
  // Members of classes that the package does not export, which no reference page shows.
  /^Replica\.regional\.author is gone$/,
  /^Replica\.records\.seeds is gone$/,
  /^Replica\.records\.absenceAt\(.*\.life is gone$/,
  /^Agent\.node\.turn is gone$/,
  /\.(recent\.forgetTold|peerHoldings\.forget(Reports)?) is gone$/,
  /^Replica\.(peerHoldings|regional)\.ledger is gone$/,
];
