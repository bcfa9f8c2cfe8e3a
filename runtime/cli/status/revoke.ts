/** `patina members revoke NAME`: signs the revocation that a node proposes with the CA's key, which never leaves this process. */
import { createPrivateKey, type KeyObject, type X509Certificate } from "node:crypto";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { decodeStatement } from "../../../core/wire/revocation-messages.ts";
import { parseCertificates } from "../../engine/security/certificate-info.ts";
import { maxChain, prove, signedText } from "../../engine/security/revocation-proof.ts";
import { CliError, type ExitCode, exitCodes } from "../common/exit-codes.ts";
import { type NodeFlags, withNode } from "../common/find-node.ts";
import type { Terminal } from "../common/terminal.ts";
import { runningConfigOf } from "../common/config-source.ts";

export interface RevokeFlags extends NodeFlags {
  readonly dir?: string;
  readonly signerKey?: string;
  readonly signerCert?: string;
  readonly force?: true;
  readonly keepWrites?: true;
}

/** A revocation usually takes two signatures. If one comes too late, the node proposes the member's last valid versions again. */
const maxSignatures = 4;
const hint = "run the command on an issuer, or give --dir, or --signer-key and --signer-cert";

/** @throws CliError */
export async function revokeCommand(
  name: string,
  flags: RevokeFlags,
  terminal: Terminal,
): Promise<ExitCode> {
  const { key, chain } = readSigner(flags);
  const request = { name, force: flags.force, keep_writes: flags.keepWrites };
  const { unreached, running } = await withNode(flags, async (client) => {
    const members = await client.members();
    let answer = await client.revokeMember(request);
    for (let count = 0; answer.statement !== null; count++) {
      const { statement, cluster } = answer;
      const bytes = Buffer.from(statement, "base64");
      // The node that answers may itself be the stolen one, so check what it asks us to sign.
      if (decodeStatement(bytes).name !== name || count === maxSignatures)
        throw new CliError(
          exitCodes.failure,
          `the node does not revoke ${name}; ask another member`,
        );
      const proof = Buffer.from(prove(signedText(cluster, bytes), key, chain)).toString("base64");
      answer = await client.revokeMember({ ...request, signed: { statement, proof } });
    }
    const running = members.find((one) => one.name === name && one.state === "alive");
    return { ...answer, running };
  });
  terminal.print(flags.json ? JSON.stringify({ revoked: name, unreached }) : `revoked ${name}`);
  // A stolen host may well be running, but so is a new host that has taken over the name of a lost one.
  if (running !== undefined)
    terminal.talk(
      `${name} was running at ${running.addr}; to use that host again, let it join with an empty folder and another name`,
    );
  if (unreached.length > 0)
    terminal.talk(`not confirmed by ${unreached.join(", ")}; each learns of it when it reconnects`);
  return exitCodes.ok;
}

function readSigner(flags: RevokeFlags): { key: KeyObject; chain: readonly X509Certificate[] } {
  const [keyFile, certFile] = signerFiles(flags);
  if (keyFile === undefined || certFile === undefined)
    throw new CliError(exitCodes.usage, `revoking a member takes the authority's key; ${hint}`);
  try {
    const key = createPrivateKey(readFileSync(keyFile));
    const all = parseCertificates(readFileSync(certFile, "utf8"));
    const at = all.findIndex((one) => one.checkPrivateKey(key));
    if (at < 0) throw new Error("the key belongs to none of the certificates");
    return { key, chain: [...all.slice(at), ...all.slice(0, at)].slice(0, maxChain) };
  } catch (error) {
    const why = `cannot sign with ${keyFile} and ${certFile}: ${(error as Error).message}`;
    throw new CliError(exitCodes.failure, why);
  }
}

function signerFiles(flags: RevokeFlags): (string | undefined)[] {
  const { dir, signerKey, signerCert } = flags;
  if (dir !== undefined) return [join(dir, "ca.key"), join(dir, "ca.pem")];
  if (signerKey !== undefined || signerCert !== undefined) return [signerKey, signerCert];
  const { issuer, gossip } = runningConfigOf(flags).config;
  return [issuer?.keyFile, gossip.tls?.caFile];
}
