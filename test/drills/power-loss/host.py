"""host.py FOLDER: holds the namespaces, the disk and the boot ID of one simulated host.

It makes the system calls that Node.js lacks. Each line of input is a JSON array of a method of Host
and its arguments, and is answered with one line. No request names a path, a device or a process.
At the end of the input, the host's processes are killed, and the kernel releases everything else.
"""

import contextlib
import ctypes
import fcntl
import json
import os
import random
import signal
import struct
import subprocess
import sys
import time
import uuid
from pathlib import Path

CLONE_NEWNS, CLONE_NEWUTS = 0x00020000, 0x04000000
EXT4_IOC_SHUTDOWN, EXT4_GOING_FLAGS_NOLOGFLUSH = 0x8004587D, 2
SYNC_FILE_RANGE_WRITE_AND_WAIT = 7
PAGE_BYTES = 4096
# The image is sparse. The history needs 768 MiB of free space.
IMAGE_BYTES = 2 * 1024**3
# The journal and the tables at the start of the image, which stay writable while data writes fail.
METADATA_BYTES = 80 * 1024**2
UNMOUNT_SECONDS = 60

libc = ctypes.CDLL(None, use_errno=True)
libc.sync_file_range.argtypes = [ctypes.c_int, ctypes.c_int64, ctypes.c_int64, ctypes.c_uint]


def check(result):
    if result != 0:
        raise OSError(ctypes.get_errno(), os.strerror(ctypes.get_errno()))


def run(*command):
    subprocess.run(command, check=True, stdin=subprocess.DEVNULL, stdout=sys.stderr)


class Host:
    def __init__(self, folder):
        check(libc.unshare(CLONE_NEWNS | CLONE_NEWUTS))
        run("mount", "--make-rprivate", "/")
        self.pool, self.image, self.disk = folder, folder / f"{folder.name}.img", folder / "disk"
        run("mount", "-t", "tmpfs", "-o", f"size={IMAGE_BYTES},mode=700", "pool", self.pool)
        with open(self.image, "xb") as image:
            image.truncate(IMAGE_BYTES)
            layout = "packed_meta_blocks=1,lazy_itable_init=0,lazy_journal_init=1"
            run("mkfs.ext4", "-q", "-N", "4096", "-J", "size=64", "-E", layout, self.image)
            os.posix_fallocate(image.fileno(), 0, METADATA_BYTES)
        self.disk.mkdir()
        self._mount()
        # LMDB accepts a boot ID only from procfs, where the domain name is this namespace's own.
        run("mount", "--bind", "/proc/sys/kernel/domainname", "/proc/sys/kernel/random/boot_id")
        self.change_boot_id()

    def change_boot_id(self):
        boot_id = str(uuid.uuid4()).encode()
        check(libc.setdomainname(boot_id, len(boot_id)))

    def cut(self, written_share, seed):
        """Leaves the disk with what was synced, and with about that share of the other pages."""
        self.kill_processes()
        with self._own_file_system() as root:
            if written_share > 0:
                self._write_back(written_share, random.Random(seed))
                # Commits the journal, and with it the files' names and sizes.
                os.utime(root)
                os.fsync(root)
            fcntl.ioctl(root, EXT4_IOC_SHUTDOWN, struct.pack("I", EXT4_GOING_FLAGS_NOLOGFLUSH))
        self._unmount()
        self._mount()

    def fail_writes(self):
        """As on a thin volume whose pool is full, a write to a new block fails when it is synced."""
        with self._own_file_system():
            run("fstrim", self.disk)
        # The pool cannot shrink below its use, so it gets some slack, which a file then takes.
        self._resize_pool(self.image.stat().st_blocks * 512 + 32 * 1024**2)
        with open(self.pool / "filler", "wb", buffering=0) as filler:
            # This is a short write, which ends when the pool is full.
            filler.write(bytes(64 * 1024**2))

    def allow_writes(self):
        (self.pool / "filler").unlink()
        self._resize_pool(IMAGE_BYTES)

    def kill_processes(self):
        """Kills what the drill has started in the namespace that this process made."""
        own = os.readlink("/proc/self/ns/mnt")
        for pid in map(int, filter(str.isdigit, os.listdir("/proc"))):
            with contextlib.suppress(FileNotFoundError, ProcessLookupError, PermissionError):
                if pid != os.getpid() and os.readlink(f"/proc/{pid}/ns/mnt") == own:
                    os.kill(pid, signal.SIGKILL)

    @contextlib.contextmanager
    def _own_file_system(self):
        """Yields a descriptor that is proven to be on the loop device of this host's image."""
        root = os.open(self.disk, os.O_RDONLY | os.O_DIRECTORY | os.O_NOFOLLOW)
        try:
            device = os.fstat(root).st_dev
            backing = Path(f"/sys/dev/block/{os.major(device)}:{os.minor(device)}/loop/backing_file")
            if not (backing.exists() and self.image.samefile(backing.read_text().strip())):
                sys.exit(f"{self.disk} is not the file system in {self.image}")
            yield root
        finally:
            os.close(root)

    def _write_back(self, share, chance):
        for path in sorted(filter(Path.is_file, self.disk.rglob("*"))):
            with open(path, "rb") as file:
                for at in range(0, path.stat().st_size, PAGE_BYTES):
                    # The worst case for a database: its header points to pages that are missing.
                    if at < 2 * PAGE_BYTES or chance.random() < share:
                        # A page whose write fails is one more that is missing.
                        libc.sync_file_range(file.fileno(), at, PAGE_BYTES, SYNC_FILE_RANGE_WRITE_AND_WAIT)

    def _mount(self):
        # By default, ext4 would cover for a missing fsync: at a rename, and every five seconds.
        run("mount", "-t", "ext4", "-o", "loop,noauto_da_alloc,commit=600", self.image, self.disk)

    def _unmount(self):
        """Waits for the killed processes to close their files."""
        deadline = time.monotonic() + UNMOUNT_SECONDS
        while (result := libc.umount(bytes(self.disk))) != 0 and time.monotonic() < deadline:
            time.sleep(0.01)
        check(result)

    def _resize_pool(self, size):
        run("mount", "-o", f"remount,size={size}", self.pool)


host = Host(Path(sys.argv[1]).resolve())
try:
    print("ready", flush=True)
    for line in sys.stdin:
        method, *arguments = json.loads(line)
        getattr(host, method)(*arguments)
        print("done", flush=True)
finally:
    host.kill_processes()
