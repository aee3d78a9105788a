/** Other projects' charts, all under Apache-2.0. They are downloaded, never committed. */
import { createHash } from 'node:crypto';
import { cpSync, existsSync, globSync, readFileSync, statSync } from 'node:fs';
import { join, resolve } from 'node:path';
import { cached, cachePath } from '../../node/programs.ts';
import { run } from '../../node/run.ts';

/** Each is the folder `charts/NAME` of its repository on GitHub. */
const CHARTS = {
  podinfo: {
    version: '6.12.0',
    repository: 'stefanprodan/podinfo',
    commit: 'a547e00b6cd16bf4017852205169f29f74a86452',
    sha256: '55e74fd4aac5de1d355f900d2f015d7d9ced0d25b30d53b1fa5bd199a8152cca',
  },
  'prometheus-pushgateway': {
    version: '3.8.0',
    repository: 'prometheus-community/helm-charts',
    commit: '4fa56e1c264a2a7e8030af068dcccd4400dd620c',
    sha256: '83e44280a3cdc9de58a660e36f1a48c034c9eb4559e501b30c461dae165108c5',
  },
  alertmanager: {
    version: '1.42.0',
    repository: 'prometheus-community/helm-charts',
    commit: '7912a2df1e485e4fe44f8c584a4cdfcf7a908421',
    sha256: '56965e4b3e181e6a1ff812038682081cd7d8a9eac85fe95dc03c270d0cdc9202',
  },
  flagger: {
    version: '1.44.0',
    repository: 'fluxcd/flagger',
    commit: '15bd6ad555e6c935da55f0ab95977be74c149bd6',
    sha256: '77a0c5b10915e8ad8311cf1242471a581d1906254ea00dd220fe56efb10ff78c',
  },
};

export type ChartName = keyof typeof CHARTS;

/** The folder exists after {@link fetchCharts}. */
export const chartPath = (name: ChartName): string => cachePath(`chart-${name}`, CHARTS[name].sha256);

/** Of the files' names and contents, without hidden files. */
function checksumOf(folder: string): string {
  const hash = createHash('sha256');
  for (const name of globSync('**', { cwd: folder }).sort()) {
    const path = join(folder, name);
    if (statSync(path).isFile()) hash.update(`${name}\0`).update(readFileSync(path)).update('\0');
  }
  return hash.digest('hex');
}

async function download(name: ChartName, folder: string): Promise<void> {
  const { repository, commit, version } = CHARTS[name];
  const url = `https://github.com/${repository}`;
  const script = `git init -q --bare ../git; export GIT_DIR=../git
    git fetch -q --depth=1 ${url} ${commit}; git archive ${commit}:charts/${name} | tar -x`;
  await run(['sh', '-ec', script], { cwd: folder }).catch((cause) => {
    const advice = `To work offline, put that folder at $GUNWALE_TEST_MATERIAL/charts/${name}-${version}.`;
    throw new Error(`Cannot download charts/${name} at ${commit} of ${url}. ${advice}`, { cause });
  });
}

/** Needs the network for those that are neither cached nor in GUNWALE_TEST_MATERIAL. */
export async function fetchCharts(material = process.env.GUNWALE_TEST_MATERIAL): Promise<void> {
  for (const name of Object.keys(CHARTS) as ChartName[])
    await cached(chartPath(name), async (folder) => {
      const { version, sha256 } = CHARTS[name];
      const copy = material && resolve(material, 'charts', `${name}-${version}`);
      if (copy && existsSync(copy)) cpSync(copy, folder, { recursive: true });
      else await download(name, folder);
      const found = checksumOf(folder);
      if (found !== sha256) throw new Error(`The chart ${name}: expected SHA-256 ${sha256}, but got ${found}`);
    });
}
