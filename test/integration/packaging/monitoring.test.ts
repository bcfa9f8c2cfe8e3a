/** The alert rules and the dashboard, with promtool and with a Prometheus that scrapes a real node. */
import { spawn, spawnSync } from "node:child_process";
import { once } from "node:events";
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { parse } from "yaml";
import { freePorts } from "../../../runtime/lab/cluster/free-ports.ts";
import { agreementCluster } from "../../support/agreement-cluster.ts";
import { needs } from "../../support/needs.ts";
import { temporaryFolder } from "../../support/patina-process.ts";

const folder = join(import.meta.dirname, "../../../packaging/monitoring");
const rulesFile = join(folder, "alerts.yml");
const [{ rules }] = (
  parse(readFileSync(rulesFile, "utf8")) as {
    groups: [{ rules: { alert: string; expr: string }[] }];
  }
).groups;
const { panels } = JSON.parse(readFileSync(join(folder, "dashboard.json"), "utf8")) as {
  panels: { type: string; targets: { expr: string; instant?: boolean }[] }[];
};

/** A sample for each minute is "START+STEP". All other series are 0 on a healthy node. */
const healthy: Record<string, string> = {
  up: "1+0",
  ready: "1+0",
  'members{state="alive"}': "3+0",
  unshared_versions: "5+0",
  swim_pace: "1+0",
  agreement_voter: "1+0",
  agreement_leader: "1+0",
  agreement_spare_voters: "1+0",
  certificate_expiry_timestamp_seconds: `${20 * 86_400}+0`,
};
const faults = [
  ["NodeDown", "up", "0+0"],
  ["NodeRestarting", "uptime_seconds", "100-1"],
  ["ClusterMissing", "up", "1x30 _"],
  ["NotReady", "ready", "0+0"],
  ["WritesNotShared", 'members{state="alive"}', "1+0"],
  ["MemberDown", 'members{state="down"}', "1+0"],
  ["ReplicationSlow", "propagation_lag_p99_seconds", "30+0"],
  ["PeerStalled", "transport_stalled_peers", "1+0"],
  ["VersionsNotApplied", "db_failed_versions", "1+0"],
  ["VersionsNotApplied", "db_quarantined_versions", "1+0"],
  ["RevokedWrites", "void_versions", "1+0"],
  ["WritesLeftOut", "db_left_out", "1+0"],
  ["Conflicts", "db_conflicts", "1+0"],
  ["DataDamaged", "db_scrub_damage", "1+0"],
  ["DataDamaged", "divergences_total", "0+1"],
  ["StoreFailing", "store_failures_total", "0+1"],
  ["WalLarge", "db_wal_bytes", "2e9+0"],
  ["BackupFailing", "backup_failing", "1+0"],
  ["CertificateExpiring", "certificate_expiry_timestamp_seconds", `${13 * 86_400}+0`],
  ["RenewalOverdue", "certificate_renewal_overdue_seconds", "86000+60"],
  ["BadSignatures", "seals_rejected_total", "0+1"],
  ["ClockAhead", "far_future_stamps_total", "0+1"],
  ["NoLeader", "agreement_leader", "0+0"],
  ["NoSpareVoter", "agreement_spare_voters", "0+0"],
  ["SequencesLow", "sequence_reserve_low", "1+0"],
  ["Overloaded", "swim_pace", "2+0"],
  ["Overloaded", "event_loop_delay_p99_seconds", "0.5+0"],
  ["ProblemLasts", 'problems{code="disk_low"}', "1+0"],
] as const;

test("each fault fires its alert and no other", needs("promtool"), () => {
  expect(new Set(faults.map(([name]) => `Patina${name}`))).toEqual(
    new Set(rules.map(({ alert }) => alert)),
  );
  const zeros = Object.fromEntries(faults.map(([, series]) => [series, "0+0"]));
  const tests = faults.map(([name, broken, samples]) => ({
    interval: "1m",
    input_series: Object.entries({ ...zeros, ...healthy, [broken]: samples }).map(
      ([series, values]) => {
        const [metric, labels = "}"] = series.split("{");
        return {
          series: `${metric === "up" ? "" : "patina_"}${metric}{job="patina",instance="a",${labels}`,
          values: `${values}x61`,
        };
      },
    ),
    promql_expr_test: [
      {
        expr: 'count by (alertname) (ALERTS{alertstate="firing"})',
        eval_time: "61m",
        exp_samples: [{ labels: `{alertname="Patina${name}"}`, value: 1 }],
      },
    ],
  }));
  const scratch = temporaryFolder();
  onTestFinished(() => scratch.remove());
  writeFileSync(scratch.path("tests.yml"), JSON.stringify({ rule_files: [rulesFile], tests }));
  const run = spawnSync("promtool", ["test", "rules", scratch.path("tests.yml")], {
    encoding: "utf8",
  });
  expect(run.status, run.stdout + run.stderr).toBe(0);
});

test("a single figure shows the present, not the last value before an outage", () => {
  const targets = panels.filter(({ type }) => type === "stat").flatMap((panel) => panel.targets);
  expect(new Set(targets.map(({ instant }) => instant))).toEqual(new Set([true]));
});

test("a real node has every series of the rules and the dashboard", {
  ...needs("prometheus"),
  timeout: 180_000,
}, async () => {
  const { cluster } = await agreementCluster({
    nodes: 1,
    schema: "CREATE TABLE item (id SERIAL PRIMARY KEY, v TEXT);",
    settings: { "backup.target": ".", "issuer.key_file": "ca.key" },
  });
  await cluster.node(0).commit(["INSERT INTO item (v) VALUES ('x')"]);
  const config = {
    global: { scrape_interval: "1s", evaluation_interval: "1s" },
    rule_files: [rulesFile],
    scrape_configs: [{ job_name: "patina", static_configs: [{ targets: [cluster.plan(0).api] }] }],
  };
  writeFileSync(join(cluster.dir, "prometheus.yml"), JSON.stringify(config));
  const web = `127.0.0.1:${(await freePorts(1))[0]}`;
  const server = spawn("prometheus", [`--web.listen-address=${web}`], {
    cwd: cluster.dir,
    stdio: "ignore",
  });
  onTestFinished(async () => void (server.kill("SIGKILL") && (await once(server, "exit"))));
  const ask = async (query: string) => {
    const response = await fetch(`http://${web}/api/v1/query?query=${encodeURIComponent(query)}`);
    return ((await response.json()) as { data: { result: { metric: { alertname?: string } }[] } })
      .data.result;
  };
  const queries = [
    ...rules.flatMap(({ expr }) => expr.match(/patina_\w+(\{.*?\})?/g) ?? []),
    ...panels
      .flatMap(({ targets }) => targets)
      .map(({ expr }) =>
        expr
          .replaceAll("$job", "patina")
          .replaceAll("$instance", ".*")
          .replaceAll("$__rate_interval", "1m"),
      ),
  ];
  const unanswered = async () => {
    const answers = await Promise.all(queries.map(ask));
    return queries.filter((_, i) => answers[i]?.length === 0);
  };
  const patience = { timeout: 60_000, interval: 500 };
  await expect.poll(unanswered, patience).toEqual([]);
  // The machine that runs the tests may well be overloaded.
  const alerts = async () =>
    (await ask('ALERTS{alertname!="PatinaOverloaded",code!="overloaded"}'))
      .map(({ metric }) => metric.alertname ?? "")
      .sort();
  // Both are true of a cluster of one node.
  await expect.poll(alerts, patience).toEqual(["PatinaNoSpareVoter", "PatinaWritesNotShared"]);
  await cluster.stop(0, "SIGKILL");
  await expect.poll(alerts, patience).toEqual(["PatinaNodeDown"]);
});
