using Quorate.Server.Hosting;
using Quorate.Server.Logging;

namespace Quorate.Server.Tests.Hosting;

public sealed class DataDirectoryTests : IDisposable
{
    private readonly DirectoryInfo _directory = Directory.CreateTempSubdirectory("quorate-data-");

    public void Dispose() => _directory.Delete(recursive: true);

    /// <summary>
    /// The file layer creates each directory for its owner alone and syncs its name. .NET would do neither for the parents, and
    /// of these two effects a test can see only the first.
    /// </summary>
    [Fact]
    [System.Runtime.Versioning.UnsupportedOSPlatform("windows")]
    [NotOnWindows]
    public void The_missing_parents_of_a_data_directory_are_created_by_the_file_layer()
    {
        DataDirectory.Prepare($"{_directory.FullName}/a/b/data", EtcdLog.Default);

        Assert.All(["a", "a/b", "a/b/data"], name => Assert.Equal(
            UnixFileMode.UserRead | UnixFileMode.UserWrite | UnixFileMode.UserExecute,
            File.GetUnixFileMode($"{_directory.FullName}/{name}")));
    }

    [Fact]
    public void A_data_directory_below_a_file_is_refused()
    {
        string file = Path.Combine(_directory.FullName, "file");
        File.WriteAllText(file, "kept");

        string message = Assert.Throws<IOException>(() => DataDirectory.Prepare($"{file}/data", EtcdLog.Default)).Message;

        Assert.StartsWith("cannot access data directory: ", message, StringComparison.Ordinal);
        Assert.Contains(file, message, StringComparison.Ordinal);
        Assert.Equal("kept", File.ReadAllText(file));
    }
}
