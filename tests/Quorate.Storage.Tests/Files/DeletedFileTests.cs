using System.Diagnostics;
using Microsoft.Win32.SafeHandles;
using Quorate.Storage.Files;

namespace Quorate.Storage.Tests.Files;

/// <summary>A deleted file is emptied piece by piece only if nobody else can read it any more.</summary>
public sealed class DeletedFileTests : IDisposable
{
    private const long Size = 20 << 20;

    private readonly TemporaryDirectory _directory = new();
    private readonly SafeFileHandle _file;

    public DeletedFileTests()
    {
        _file = Open(FileMode.Create, FileAccess.ReadWrite);
        RandomAccess.SetLength(_file, Size);
    }

    public void Dispose()
    {
        _file.Dispose();
        _directory.Dispose();
    }

    [Fact]
    public void A_file_is_kept_while_it_has_a_name()
    {
        using (Process link = Process.Start("ln", [_directory["file"], _directory["backup"]]))
        {
            link.WaitForExit();
        }

        File.Delete(_directory["file"]);
        Assert.Null(Posix.SizeOfOrphan(_file));
        File.Delete(_directory["backup"]);
        Assert.Equal(Size, Posix.SizeOfOrphan(_file));
    }

    [Fact]
    public void A_file_is_kept_while_it_is_being_read()
    {
        using SafeFileHandle reader = Open(FileMode.Open, FileAccess.Read);
        File.Delete(_directory["file"]);
        Assert.Null(Posix.SizeOfOrphan(_file));
    }

    [Fact]
    public void The_name_is_gone_at_once()
    {
        _file.Dispose();
        LocalFileSystem.Instance.Delete(_directory["file"]);
        Assert.Empty(LocalFileSystem.Instance.List(_directory.Path));
    }

    private SafeFileHandle Open(FileMode mode, FileAccess access) =>
        File.OpenHandle(_directory["file"], mode, access, FileShare.ReadWrite | FileShare.Delete);
}
