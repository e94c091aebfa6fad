using System.Text;
using Quorate.Etcdutl;
using Quorate.Mvcc.Backing;
using Quorate.Storage.Files;
using Quorate.Storage.Schema;

namespace Quorate.Tools.Tests;

/// <summary>Tests "etcdutl migrate" with an unknown source or target storage version (spec 07 §12.5).</summary>
[Collection("console")]
public sealed class MigrateTests : IDisposable
{
    private readonly string _path = Directory.CreateTempSubdirectory("quorate-utl-").FullName;

    public void Dispose() => Directory.Delete(_path, recursive: true);

    [Theory]
    [InlineData("3.7", "3.8")]
    [InlineData("3.8", "3.7")]
    [InlineData("4.0", "3.7")]
    public void Etcdutl_migrate_requires_the_force_flag_if_the_current_or_target_storage_version_is_unknown(
        string stored, string target)
    {
        Directory.CreateDirectory($"{_path}/member/snap");
        using (Backend backend = Open())
        {
            backend.Put(Buckets.Meta, MetaKeys.StorageVersion, Encoding.ASCII.GetBytes($"{stored}.0"));
            backend.Commit();
        }

        string[] line = ["migrate", $"--data-dir={_path}", $"--target-version={target}"];
        Assert.Equal((1, $"{stored}.0"), (UtlProgram.Run(line), StoredVersion()));
        Assert.Equal((0, $"{target}.0"), (UtlProgram.Run([.. line, "--force"]), StoredVersion()));
    }

    private Backend Open() => Backend.Open(LocalFileSystem.Instance, $"{_path}/member/snap/db");

    private string StoredVersion()
    {
        using Backend backend = Open();
        return Encoding.ASCII.GetString(backend.ReadMeta(MetaKeys.StorageVersion));
    }
}
