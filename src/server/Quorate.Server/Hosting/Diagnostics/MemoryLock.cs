using System.Runtime.InteropServices;
using Quorate.Diagnostics.Logging;

namespace Quorate.Server.Hosting.Diagnostics;

/// <summary>Implements --memory-mlock: pages of the process and the database that are in memory are never swapped out.</summary>
internal static partial class MemoryLock
{
    private const int Current = 1;
    private const int Future = 2;
    private const int OnFault = 4;
    private const int LockedMemory = 8;

    public static void Apply(EtcdLog log)
    {
        if (!OperatingSystem.IsLinux())
        {
            log.Warn("memory is not locked: this system has no way to do it page by page");
            return;
        }

        // Lock memory only if the amount is unlimited, or the process runs as root, which is normally exempt from the limit. With
        // a limit, a later allocation could fail and end the member, which would be worse than swapping.
        bool isUnlimited = getrlimit(LockedMemory, out ResourceLimit limit) == 0 && limit.Soft == ulong.MaxValue;
        if (!isUnlimited && geteuid() != 0)
        {
            log.Warn("memory is not locked: the limit of locked memory is too low "
                + "(ulimit -l unlimited, or LimitMEMLOCK=infinity in the unit)",
                ("limit-bytes", limit.Soft));
            return;
        }

        if (mlockall(Current | Future | OnFault) != 0)
        {
            log.Warn("memory is not locked", ("error", Marshal.GetPInvokeErrorMessage(Marshal.GetLastPInvokeError())));
        }
    }

    [LibraryImport("libc", SetLastError = true)]
    private static partial int mlockall(int flags);

    [LibraryImport("libc")]
    private static partial int getrlimit(int resource, out ResourceLimit limit);

    [LibraryImport("libc")]
    private static partial uint geteuid();

    private struct ResourceLimit
    {
        public ulong Soft;
        public ulong Hard;
    }
}
