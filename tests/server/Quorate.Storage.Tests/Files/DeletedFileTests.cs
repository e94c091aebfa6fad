using System.Diagnostics;
using System.Runtime.InteropServices;
using Microsoft.Win32.SafeHandles;
using Quorate.Storage.Files;

namespace Quorate.Storage.Tests.Files;

/// <summary>
/// Quorate frees the space of a deleted file gradually, by truncating the file in steps. This is allowed only if Quorate itself
/// deleted the file, and the file has no other hard link or open handle.
/// </summary>
[LinuxOnly]
public sealed class DeletedFileTests : IDisposable
{
    private const long Size = 20 << 20;

    private readonly TemporaryDirectory _directory = new();
    private readonly string _path;

    /// <summary>
    /// An O_PATH handle, through which the test reads the file's length. Quorate's check for other open handles does not see it.
    /// </summary>
    private readonly SafeFileHandle _observer;

    public DeletedFileTests()
    {
        const int PathOnly = 0x20_0000;
        _path = _directory["file"];
        using (IFile file = LocalFileSystem.Instance.Open(_path, OpenMode.Create))
        {
            file.SetLength(Size);
        }

        _observer = new SafeFileHandle(open(_path, PathOnly), ownsHandle: true);
    }

    private string ObservedPath => $"/proc/self/fd/{_observer.DangerousGetHandle()}";

    private long Length
    {
        get
        {
            using IFile file = LocalFileSystem.Instance.Open(ObservedPath, OpenMode.Read);
            return file.Length;
        }
    }

    public void Dispose()
    {
        _observer.Dispose();
        _directory.Dispose();
    }

    [Fact]
    public async Task Gradual_file_deletion_does_not_truncate_a_file_that_has_another_hard_link()
    {
        using (Process link = Process.Start("ln", [_path, _directory["backup"]]))
        {
            await link.WaitForExitAsync(TestContext.Current.CancellationToken);
        }

        await GradualFileDeleter.Unlink(_path, () => File.Delete(_path));
        Assert.Equal(Size, Length);
    }

    /// <summary>Some FUSE file systems report a link count of zero for every file.</summary>
    [Fact]
    public async Task Gradual_file_deletion_does_not_truncate_a_file_if_the_file_system_reports_no_hard_link_counts()
    {
        string alias = _directory["alias"];
        File.Delete(_path);
        using (SafeFileHandle file = Posix.Open(ObservedPath, OpenMode.Read))
        {
            Assert.Equal(0u, Posix.CountNames(file));
        }

        File.CreateSymbolicLink(alias, ObservedPath);
        await GradualFileDeleter.Unlink(alias, () => File.Delete(alias));
        Assert.Equal(Size, Length);
    }

    [Fact]
    public async Task Gradual_file_deletion_truncates_a_file_only_after_the_last_reader_has_closed_the_file()
    {
        Task freed;
        using (SafeFileHandle reader = Posix.Open(_path, OpenMode.Read))
        {
            freed = GradualFileDeleter.Unlink(_path, () => File.Delete(_path));
            Assert.Empty(LocalFileSystem.Instance.List(_directory.Path));
            using SafeFileHandle writer = Posix.Open(ObservedPath, OpenMode.ReadWrite);
            Assert.True(Posix.IsOpenElsewhere(writer));
            Assert.Equal(Size, Length);
        }

        await freed;
        Assert.Equal(GradualFileDeleter.Piece, Length);
    }

    [DllImport("libc", CharSet = CharSet.Ansi, BestFitMapping = false)]
    private static extern int open(string path, int flags);
}
