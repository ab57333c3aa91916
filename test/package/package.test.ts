/** The package, on hosts that have nothing but a kernel and busybox. */

import { execFileSync } from 'node:child_process';
import { existsSync, globSync, mkdirSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { beforeAll, describe, expect, it } from 'vitest';
import { formCorosyncConf } from '../../cluster/corosync-conf.ts';
import { unitFiles } from '../../cluster/unit-files.ts';
import { versionOfCommit } from '../../packaging/version.ts';
import { type BareRoot, makeBareRoot } from '../support/bare-root.ts';
import { long } from '../support/long.ts';

const project = join(import.meta.dirname, '../..');
const output = join(project, 'build/package-test');
const carried = '/usr/libexec/gfs2-iscsi-sr/carried';
/** The programs make these folders while they run, so the package manager does not know them. */
const ownFolders = ['/run/gfs2-iscsi-sr', '/run/gfs2-sr-metrics', '/var/lib/gfs2-iscsi-sr'];

/** How each package manager installs and upgrades, and removes. The database of a bare root does not know its sh. */
const managers = {
  dpkg: {
    file: 'deb',
    prepare: 'mkdir -p $R/var/lib/dpkg/info $R/var/lib/dpkg/updates; touch $R/var/lib/dpkg/status',
    install: 'dpkg --root=$R --log=/dev/null --install',
    remove: 'dpkg --root=$R --log=/dev/null --remove',
    own: 'var/lib/dpkg',
  },
  rpm: {
    file: 'rpm',
    prepare: 'mkdir -p $R/var/lib/rpm',
    install: 'rpm --root=$R --dbpath=/var/lib/rpm --nodeps -U',
    remove: 'rpm --root=$R --dbpath=/var/lib/rpm -e',
    own: 'var/lib/rpm',
  },
} as const;

const packageFile = (kind: string, folder = output): string => globSync(join(folder, `*.${kind}`))[0] ?? '';

/** The version of all released commits before versions counted them, and that of the first commit. */
const earlier = ['0.1.0', '0.1.0.1'] as const;

/** Builds all three files in a folder, and answers their checksums. */
function build(folder: string, umask = '022', version = ''): string {
  execFileSync(
    'sh',
    ['-c', `umask ${umask}; exec "$0" packaging/package/main.ts "$1" --fast`, process.execPath, folder],
    {
      cwd: project,
      env: { ...process.env, PACKAGE_VERSION: version },
      stdio: ['ignore', 'ignore', 'inherit'],
    },
  );
  return readFileSync(join(folder, 'SHA256SUMS'), 'utf8');
}

/** A shallow clone cannot count its commits. */
const current = versionOfCommit() ?? '0.1.0.2';

let sums = '';

// Debian's packages come over the network the first time.
beforeAll(() => {
  sums = build(output, '022', current);
  for (const version of earlier) build(`${output}-${version}`, '022', version);
  return () => {
    for (const version of earlier) rmSync(`${output}-${version}`, { recursive: true });
  };
}, 600_000);

function unpack({ path }: BareRoot): void {
  execFileSync('tar', ['-xf', packageFile('tar'), '-C', path]);
  execFileSync(join(path, 'usr/lib/gfs2-iscsi-sr/package/setup'), ['install']);
}

describe('on a host that has only busybox, the package', long, () => {
  it('runs all that it brings', async () => {
    using root = makeBareRoot();
    unpack(root);
    mkdirSync(join(root.path, 'etc/corosync'));
    mkdirSync(join(root.path, 'var/lib/corosync'));
    const configuration = formCorosyncConf({
      name: 'pool',
      token: 1000,
      key: new Uint8Array(),
      nodes: [{ id: 7, name: 'host7', addresses: ['192.0.2.7'] }],
      fencing: [],
    });
    writeFileSync(join(root.path, 'etc/corosync/corosync.conf'), configuration);
    const { stdout, stderr, exitCode } = await root.run(`
ip address add 192.0.2.7/24 dev lo
bare gfs2-sr --version
bare ${carried}/preferred/qemu-img create -q -f qcow2 /srv/disk 1G
bare ${carried}/preferred/qemu-storage-daemon --pidfile /run/disk.pid --daemonize \\
  --blockdev driver=file,node-name=file,filename=/srv/disk --blockdev driver=qcow2,node-name=disk,file=file \\
  --nbd-server addr.type=unix,addr.path=/run/disk --export type=nbd,id=disk,node-name=disk,name=disk
bare ${carried}/preferred/qemu-img info 'nbd+unix:///disk?socket=/run/disk'
truncate -s 200M $R/srv/filesystem
bare ${carried}/preferred/mkfs.gfs2 -O -q -p lock_dlm -t pool:sr -j 1 -J 8 /srv/filesystem
bare ${carried}/preferred/tunegfs2 -l /srv/filesystem
head -c 256 /dev/urandom > $R/etc/corosync/authkey
bare ${carried}/spare/corosync -f 2> /dev/null &
until bare ${carried}/spare/corosync-quorumtool -s | grep -q 'Quorate: *Yes'; do sleep 0.1; done
cat $R/proc/$(cat $R/run/corosync.pid)/comm
bare ${carried}/spare/corosync-cmapctl totem.crypto_cipher
bare ${carried}/spare/dlm_tool -V`);
    expect({ exitCode, stderr }).toMatchObject({ exitCode: 0 });
    expect(stdout).toMatch(/^gfs2-iscsi-sr \d/);
    expect(stdout).toMatch(/^corosync \S+ \(source corosync \S+\)$/m);
    expect(stdout).toContain('virtual size: 1 GiB');
    expect(stdout).toMatch(/^Lock table: pool:sr$/m);
    expect(stdout).toMatch(/^corosync$/m);
    expect(stdout).toContain('totem.crypto_cipher (str) = aes256');
    expect(stdout).toMatch(/\/dlm_tool \d/);
  });

  it('has the licence of each program and library that it brings', () => {
    using root = makeBareRoot();
    unpack(root);
    const program = join(root.path, 'usr/libexec/gfs2-iscsi-sr');
    const read = (file: string): string => readFileSync(join(program, file), 'utf8');
    const named = (pattern: RegExp, files: readonly string[]): ReadonlySet<string> =>
      new Set(files.flatMap((file) => [...read(file).matchAll(pattern)].map(([, name = '']) => name)));

    // The tables for backtraces name each source of a module.
    const modules = globSync('modules/*', { cwd: program });
    const libraries = named(/"(?:[^"\s]*\/)?node_modules\/((?:@[^/"]+\/)?[^/"]+)\//g, modules);
    expect(libraries).toContain('execa');
    const lacksLicence = (name: string): boolean =>
      globSync(join(program, 'licences/npm', name, '*')).length === 0;
    expect([...libraries].filter(lacksLicence)).toEqual([]);

    expect(read('licences/node')).toContain('Copyright Node.js contributors');

    const notices = [...named(/^(\S+) /gm, ['carried/packages'])].map((name) => `licences/${name}`);
    const texts = named(/\/usr\/share\/common-licenses\/(\w+(?:[-.]\w+)*)/g, notices);
    expect(texts).toContain('GPL-2');
    expect([...texts].filter((name) => !existsSync(join(program, 'licences/common-licenses', name)))).toEqual(
      [],
    );
  });
});

it(
  'has a host that leaves its pool forget the key of the cluster, and keeps nobody from leaving',
  long,
  async () => {
    using root = makeBareRoot();
    mkdirSync(join(root.path, 'etc/xapi.d'));
    unpack(root);
    mkdirSync(join(root.path, 'etc/corosync'));
    writeFileSync(
      join(root.path, 'etc/corosync/corosync.conf'),
      '# Written by gfs2-sr; the same on every host.\n',
    );
    writeFileSync(join(root.path, 'etc/corosync/authkey'), 'key');
    const { exitCode } = await root.run('bare /etc/xapi.d/pool-eject/gfs2-iscsi-sr -reason none');
    expect(exitCode).toBe(0);
    expect(globSync(join(root.path, 'etc/corosync/authkey'))).toEqual([]);
  },
);

it("the hooks of VMs understand xenopsd's arguments, with a fake gfs2-sr", long, async () => {
  using root = makeBareRoot();
  mkdirSync(join(root.path, 'etc/xapi.d'));
  unpack(root);
  mkdirSync(join(root.path, 'run/gfs2-iscsi-sr'), { recursive: true });
  rmSync(join(root.path, 'usr/sbin/gfs2-sr'));
  writeFileSync(join(root.path, 'usr/sbin/gfs2-sr'), '#!/bin/sh\necho "$@"; exit 2\n', { mode: 0o755 });
  const events = ['shutdown hard-shutdown', 'shutdown clean-shutdown', 'migrate source', 'suspend suspend'];
  // The order is that of execute_vm_hook in xenops_hooks.ml of xen-api.
  const calls = events.map((event, index) =>
    event.replace(
      /(.*) (.*)/,
      `bare /etc/xapi.d/vm-pre-$1/gfs2-iscsi-sr -vmuuid vm${index} -reason $2 -vmdomid 5`,
    ),
  );
  expect(await root.run(calls.join('\n'))).toMatchObject({
    exitCode: 0,
    stderr: 'vm drain vm0\nvm unlimit vm2\nvm unlimit vm3\n',
  });
});

it("renews the cluster's settings of systemd, and has a host without a cluster ask its pool", long, () => {
  using root = makeBareRoot();
  const [settings, due] = [
    join(root.path, 'etc/systemd/system'),
    join(root.path, 'var/lib/gfs2-iscsi-sr/rejoin'),
  ];
  mkdirSync(join(root.path, 'etc/xapi.d'));
  unpack(root);
  expect([existsSync(due), existsSync(settings)]).toEqual([true, false]);

  rmSync(due);
  for (const file of ['etc/corosync/authkey', 'etc/systemd/system/dlm.service.d/50-gfs2-iscsi-sr.conf']) {
    mkdirSync(dirname(join(root.path, file)), { recursive: true });
    writeFileSync(join(root.path, file), 'of an earlier version');
  }
  unpack(root);
  expect(existsSync(due)).toBe(false);
  for (const { path, content } of unitFiles) expect(readFileSync(join(settings, path), 'utf8')).toBe(content);
});

it('leaves the folders that xapi needs for its start', long, async () => {
  using root = makeBareRoot();
  const folders = [
    'etc/xapi.d/plugins',
    'usr/libexec/xapi/cluster-stack',
    'usr/libexec/xapi-storage-script/datapath',
    'usr/libexec/xapi-storage-script/volume',
  ].map((folder) => join(root.path, folder));
  for (const folder of folders) mkdirSync(folder, { recursive: true });
  unpack(root);
  expect(await root.run('$R/usr/lib/gfs2-iscsi-sr/package/setup remove')).toMatchObject({ exitCode: 0 });
  expect(folders.flatMap((folder) => readdirSync(folder))).toEqual([]);
});

it('is refused on XenServer, and not removed while an SR is attached', long, async () => {
  using root = makeBareRoot();
  execFileSync('tar', ['-xf', packageFile('tar'), '-C', root.path]);
  const { exitCode, stdout, stderr } = await root.run(`
setup=$R/usr/lib/gfs2-iscsi-sr/package/setup
echo "PRODUCT_BRAND='XenServer'" > $R/etc/xensource-inventory
$setup install && echo installed
find $R/usr/libexec $R/usr/sbin -not -type d
echo "PRODUCT_BRAND='XCP-ng'" > $R/etc/xensource-inventory
$setup install
mkdir -p $R/run/gfs2-iscsi-sr/sr
touch $R/run/gfs2-iscsi-sr/sr/ba32cc42-046f-4922-af06-4f1054089727.json
$setup remove && echo removed
bare gfs2-sr --version | head -n 1`);
  expect({ exitCode, stdout }).toEqual({
    exitCode: 0,
    stdout: expect.stringMatching(/^gfs2-iscsi-sr \S+\n$/),
  });
  expect(stderr).toContain('cannot be installed on this host: XenServer has a gfs2 plugin of its own');
  expect(stderr).toContain('the SR ba32cc42-046f-4922-af06-4f1054089727 is attached to this host');
});

it('has the same bytes when somebody else builds it', { ...long, timeout: 300_000 }, () => {
  const folder = `${output}-again`;
  try {
    expect(build(folder, '007', current)).toBe(sums);
  } finally {
    rmSync(folder, { recursive: true });
  }
});

describe.each(Object.entries(managers))('%s', long, (_, { file, prepare, install, remove, own }) => {
  it('upgrades it under a running disk, removes it only from a host that does not need it, and leaves nothing', async () => {
    using root = makeBareRoot();
    const files = `(cd $R && find . \\( -not -type d -o -name '*gfs2*' \\) -not -path './${own}*' -not -path './proc/*' -not -path './dev/*' | sort)`;
    const { stdout, stderr, exitCode } = await root.run(`
${prepare}
${files} > /tmp/before.$$
${install} ${packageFile(file, `${output}-${earlier[0]}`)} >&2
bare ${carried}/preferred/qemu-storage-daemon --pidfile /run/disk.pid --daemonize \\
  --nbd-server addr.type=unix,addr.path=/run/disk
${install} ${packageFile(file, `${output}-${earlier[1]}`)} >&2
${install} ${packageFile(file)} >&2
echo versions under a disk: $(ls $R/usr/lib/gfs2-iscsi-sr)
${remove} gfs2-iscsi-sr >&2 && echo removed too early
bare gfs2-sr --version | head -n 1
kill $(cat $R/run/disk.pid)
while [ -e $R/run/disk.pid ]; do sleep 0.1; done
$R/usr/lib/gfs2-iscsi-sr/package/setup sweep
echo versions: $(ls $R/usr/lib/gfs2-iscsi-sr)
for folder in ${ownFolders.join(' ')}; do mkdir -p $R$folder && touch $R$folder/file; done
${remove} gfs2-iscsi-sr >&2
rm -f $R/run/disk
${files} | diff /tmp/before.$$ -
rm /tmp/before.$$`);
    expect({ exitCode, stdout, stderr }).toEqual({
      exitCode: 0,
      stdout: expect.stringMatching(
        new RegExp(`^versions under a disk: 1 3 package\ngfs2-iscsi-sr ${current}\nversions: \\d package\n$`),
      ),
      stderr: expect.stringContaining('gfs2-iscsi-sr cannot be removed: a disk runs in process '),
    });
  });
});
