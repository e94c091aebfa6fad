using System.Runtime.InteropServices;
using Microsoft.Win32.SafeHandles;

namespace Quorate.Backup.Offline;

/// <summary>
/// An open handle of a file or a directory on Linux. It keeps referring to the same file if its name is moved, or replaced with a
/// link.
/// </summary>
internal sealed partial class PathHandle : IDisposable
{
    public const uint Root = 0;

    private const int OnlyPath = 0x200000;
    private const int CloseOnExec = 0x80000;
    private const int OfHandle = 0x1000;
    private const uint TypeLinksUserAndGroup = 0x1d;

    private static readonly int s_noFollow = RuntimeInformation.ProcessArchitecture == Architecture.Arm64 ? 0x8000 : 0x20000;

    private readonly SafeFileHandle _file;
    private readonly FileStatus _status;

    /// <summary>
    /// Reads the status of an open file. If that fails, all fields are zero, so the file appears to belong to root and to have no
    /// links.
    /// </summary>
    public PathHandle(SafeFileHandle file)
    {
        _file = file;
        _status = !file.IsInvalid && statx(file, "", OfHandle, TypeLinksUserAndGroup, out FileStatus read) == 0 ? read : default;
    }

    public static bool IsRootOnLinux => OperatingSystem.IsLinux() && Environment.IsPrivilegedProcess;

    /// <summary>A path that leads to the file while this handle is open.</summary>
    public string Path => $"/proc/self/fd/{_file.DangerousGetHandle()}";

    public uint User => _status.User;

    public uint Links => _status.Links;

    public bool IsDirectory => (_status.Mode & 0xf000) == 0x4000;

    /// <param name="follows">Whether to follow a symbolic link at the end of the path.</param>
    public static PathHandle Open(string path, bool follows) =>
        new(new SafeFileHandle(open(path, OnlyPath | CloseOnExec | (follows ? 0 : s_noFollow)), ownsHandle: true));

    /// <summary>Gives the file the user and the group of another one.</summary>
    public void CopyOwner(PathHandle other)
    {
        if (fchownat(_file, "", other.User, other._status.Group, OfHandle) != 0)
        {
            throw new IOException($"chown: {Marshal.GetLastPInvokeErrorMessage()}");
        }
    }

    public void Dispose() => _file.Dispose();

    [LibraryImport("libc", StringMarshalling = StringMarshalling.Utf8)]
    private static partial int open(string path, int flags);

    [LibraryImport("libc", StringMarshalling = StringMarshalling.Utf8)]
    private static partial int statx(SafeFileHandle file, string path, int flags, uint wanted, out FileStatus status);

    [LibraryImport("libc", StringMarshalling = StringMarshalling.Utf8, SetLastError = true)]
    private static partial int fchownat(SafeFileHandle file, string path, uint user, uint group, int flags);

    /// <summary>The C structure "statx", which is the same on all processors.</summary>
    [StructLayout(LayoutKind.Explicit, Size = 256)]
    private struct FileStatus
    {
        [FieldOffset(16)]
        public uint Links;

        [FieldOffset(20)]
        public uint User;

        [FieldOffset(24)]
        public uint Group;

        [FieldOffset(28)]
        public ushort Mode;
    }
}
