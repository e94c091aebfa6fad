using Quorate.Server.Hosting.Startup;
using Quorate.Server.Logging;

namespace Quorate.Server.Tests.Hosting;

public sealed class DataDirectoryTests : IDisposable
{
    private readonly DirectoryInfo _directory = Directory.CreateTempSubdirectory("quorate-data-");

    public void Dispose() => _directory.Delete(recursive: true);

    /// <summary>
    /// Quorate's file system layer gives each new directory owner-only permissions and syncs its directory entry to disk. .NET
    /// would do neither for parent directories. The test checks only the permissions, because it cannot observe the sync.
    /// </summary>
    [Fact]
    [System.Runtime.Versioning.UnsupportedOSPlatform("windows")]
    [NotOnWindows]
    public void The_missing_parents_of_a_data_directory_are_created_with_owner_only_permissions()
    {
        DataDirectorySetup.Prepare($"{_directory.FullName}/a/b/data", EtcdLog.Default);

        Assert.All(["a", "a/b", "a/b/data"], name => Assert.Equal(
            UnixFileMode.UserRead | UnixFileMode.UserWrite | UnixFileMode.UserExecute,
            File.GetUnixFileMode($"{_directory.FullName}/{name}")));
    }

    [Fact]
    public void A_data_directory_whose_parent_is_a_regular_file_is_refused()
    {
        string file = Path.Combine(_directory.FullName, "file");
        File.WriteAllText(file, "kept");

        string message = Assert.Throws<IOException>(() => DataDirectorySetup.Prepare($"{file}/data", EtcdLog.Default)).Message;

        Assert.StartsWith("cannot access data directory: ", message, StringComparison.Ordinal);
        Assert.Contains(file, message, StringComparison.Ordinal);
        Assert.Equal("kept", File.ReadAllText(file));
    }
}
