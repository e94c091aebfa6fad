using System.Diagnostics.CodeAnalysis;
using Microsoft.Win32.SafeHandles;
using Quorate.Diagnostics.Files;

namespace Quorate.Storage.Files;

/// <summary>The file system of the operating system. Linux has calls of its own; other systems use portable ones.</summary>
internal sealed class LocalFileSystem : IFileSystem
{
    /// <summary>
    /// The shared instance. With QUORATE_PORTABLE_FILES=1, it uses the portable code of macOS on Linux too. That has no effect in
    /// the native executables for Linux, which do not contain that code.
    /// </summary>
    public static readonly LocalFileSystem Instance = new(Environment.GetEnvironmentVariable("QUORATE_PORTABLE_FILES") == "1");

    private readonly bool _isPortable;

    internal LocalFileSystem(bool isPortable) => _isPortable = isPortable;

    public bool CanChangeMappedFiles => !OperatingSystem.IsWindows();

    /// <summary>Whether files are of the kind <see cref="PortableFile"/>.</summary>
    internal bool IsPortable => !OperatingSystem.IsLinux() || (_isPortable && MayBePortable);

    [FeatureSwitchDefinition("Quorate.PortableFilesOnLinux")]
    private static bool MayBePortable => !AppContext.TryGetSwitch("Quorate.PortableFilesOnLinux", out bool isOn) || isOn;

    // The condition of IsPortable is repeated here so that the native compiler for Linux sees that it is false, and leaves
    // PortableFile out of the executable.
    public IFile Open(string path, OpenMode mode) => !OperatingSystem.IsLinux() || (_isPortable && MayBePortable)
        ? new PortableFile(path, mode)
        : new LinuxFile(path, mode);

    public bool FileExists(string path) => File.Exists(path);

    public bool DirectoryExists(string path) => Directory.Exists(path);

    public IReadOnlyList<string> List(string directory) => FileErrors.Run<IReadOnlyList<string>>("open", directory, () =>
        [.. Directory.EnumerateFileSystemEntries(directory).Select(Path.GetFileName).Order(StringComparer.Ordinal)!]);

    public void CreateDirectory(string path) => FileErrors.Run("mkdir", path, () => OperatingSystem.IsWindows()
        ? Directory.CreateDirectory(path)
        : Directory.CreateDirectory(path, UnixFileMode.UserRead | UnixFileMode.UserWrite | UnixFileMode.UserExecute));

    public void Delete(string path) => Change("remove", path, () => Unlink(path, () => File.Delete(path)));

    public void DeleteDirectory(string path) => Change("remove", path, () => Directory.Delete(path, recursive: true));

    public void Move(string from, string to) => Change("rename", from, () =>
    {
        if (Directory.Exists(from))
        {
            Directory.Move(from, to);
        }
        else
        {
            Unlink(to, () => File.Move(from, to, overwrite: true));
        }
    });

    public void SyncDirectory(string path)
    {
        // .NET cannot open a directory on Unix.
        using SafeFileHandle directory = OperatingSystem.IsWindows()
            ? FileErrors.Run("open", path, () => WindowsFiles.OpenDirectory(path))
            : Posix.Open(path, OpenMode.Read);
        FileSync.Run(directory, path);
    }

    public long FreeSpace(string path) => FileErrors.Run("statfs", path, () =>
    {
        if (OperatingSystem.IsWindows())
        {
            return WindowsFiles.FreeSpace(path);
        }

        return new DriveInfo(Path.GetFullPath(path)) is { TotalSize: > 0 } drive ? drive.AvailableFreeSpace : long.MaxValue;
    });

    private static void Change(string call, string path, Action change) =>
        FileErrors.Run(call, path, OperatingSystem.IsWindows() ? () => WindowsFiles.Repeat(change, evenIfDenied: true) : change);

    private void Unlink(string path, Action unlink)
    {
        if (IsPortable)
        {
            unlink();
        }
        else
        {
            _ = GradualFileDeleter.Unlink(path, unlink);
        }
    }
}
