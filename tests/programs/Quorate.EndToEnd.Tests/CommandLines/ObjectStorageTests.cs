using Amazon.Runtime;
using Amazon.S3.Model;
using Quorate.Backup.Stores;
using Quorate.EndToEnd.Tests.Processes;

namespace Quorate.EndToEnd.Tests.CommandLines;

/// <summary>Tests backups to real S3-compatible servers.</summary>
[Interop]
public sealed class ObjectStorageTests : IDisposable
{
    private const string Location = $"s3://{S3Server.Bucket}/etcd/one";
    private const int Part = 5 << 20;

    private readonly string _folder = Directory.CreateTempSubdirectory("quorate-e2e-").FullName;

    public void Dispose() => Directory.Delete(_folder, recursive: true);

    /// <summary>Covers paginated object listings, multipart uploads, dropped connections and wrong S3 settings.</summary>
    [Theory]
    [InlineData("seaweedfs")]
    [InlineData("rclone")]
    public async Task S3Store_works_with_real_S3_servers(string kind)
    {
        await using S3Server server = await S3Server.StartAsync(kind, $"{_folder}/s3");
        S3Options options = server.Options with { PageLength = 2, PartLength = Part };
        await Task.Factory.StartNew(() =>
        {
            using (var store = new S3Store(Location, options))
            {
                StoreContract.Check(store, Part + 1);
            }

            BreakConnections(server, options);
            AbandonUpload(options);
            UseWrongSettings(options);
        }, TestContext.Current.CancellationToken, TaskCreationOptions.LongRunning, TaskScheduler.Default);
    }

    /// <summary>Also checks that the resulting backup can be verified and restored.</summary>
    [Fact]
    public async Task An_encrypted_backup_to_S3_resumes_when_etcdutl_backup_run_is_killed_and_restarted()
    {
        await using S3Server server = await S3Server.StartAsync("rclone", $"{_folder}/s3");
        await using TestCluster cluster = await TestCluster.StartAsync([Programs.Etcd]);
        ClusterMember member = cluster.Members[0];
        Ctl ctl = Ctl.To(member) with { Options = ["--command-timeout=60s"] };
        File.WriteAllText($"{_folder}/key", $"{new string('k', 64)}\n");
        string key = $"--encryption-key-file={_folder}/key";
        Task<Command> Backup(params string[] words) =>
            Command.RunAsync(Programs.Etcdutl, ["backup", .. words], "", server.Variables);

        foreach (int revision in (int[])[2, 3])
        {
            await ctl.RunAsync("put", "a", $"value {revision}");
            await using var run = RunningProgram.Start(Programs.Etcdutl,
                ["backup", "run", "--to", Location, key, "--save-interval=200ms", "--endpoints", member.Host.ClientUrl],
                environment: server.Variables);
            await Eventually.HoldsAsync(async () => (await Backup("list", Location, key, "--write-out=json")).Output
                .Contains($"\"toRevision\":{revision}", StringComparison.Ordinal), () => run.Output, seconds: 120);
            await run.KillAsync();
        }

        Assert.Contains("is encrypted: name its key", (await Backup("verify", Location)).Error);
        Command verified = await Backup("verify", Location, key);
        Assert.True(verified.ExitCode == 0, verified.Error);
        Command restored = await Backup("restore", Location, key, $"--data-dir={_folder}/restored");
        Assert.True(restored.Output.Contains("Restored revision 3", StringComparison.Ordinal), restored.Output + restored.Error);

        string name = (await Backup("extract", Location, key, "unknown", $"{_folder}/base.db")).Error.Split('\n')[1];
        Assert.Equal(0, (await Backup("extract", Location, key, name, $"{_folder}/base.db")).ExitCode);
        await Command.OutputAsync(Programs.Etcdutl, ["snapshot", "restore", $"{_folder}/base.db", $"--data-dir={_folder}/base"]);
    }

    private static void BreakConnections(S3Server server, S3Options options)
    {
        using var relay = new TcpLink(server.Address);
        using var store = new S3Store(Location,
            options with { Endpoint = new UriBuilder(server.Endpoint) { Port = relay.Port }.ToString() });
        using IDisposable claim = store.Claim();
        byte[] content = StoreExtensions.RandomBytes((2 * Part) + 1);
        relay.BreakAfter(Part + (Part / 2));
        store.Write("history-0004/a", content);
        relay.BreakAfter(Part);
        Assert.True(store.Read("history-0004/a").AsSpan().SequenceEqual(content));
        Assert.Equal(2, relay.Breaks);
    }

    private static void AbandonUpload(S3Options options)
    {
        using var bucket = new BucketClient(Location, options);
        bucket.Send("begin", "",
            token => bucket.Client.InitiateMultipartUploadAsync(bucket.Name, "etcd/one/history-0005/a", token));
        Assert.Single(ListUploads());
        using var store = new S3Store(Location, options);
        store.Claim().Dispose();
        Assert.Empty(ListUploads());

        List<MultipartUpload> ListUploads() =>
            bucket.Send("list", "", token => bucket.Client.ListMultipartUploadsAsync(bucket.Name, token)).MultipartUploads ?? [];
    }

    private static void UseWrongSettings(S3Options options)
    {
        Assert.Contains("has no bucket missing", ErrorOf("s3://missing/etcd", options));
        Assert.Contains("refuses the credentials",
            ErrorOf(Location, options with { Credentials = new BasicAWSCredentials("quorate", "wrong") }));
        if (options.AuthorityFile is not null)
        {
            Assert.Contains("--s3-cacert", ErrorOf(Location, options with { AuthorityFile = null }));
        }

        static string ErrorOf(string location, S3Options wrong)
        {
            using var store = new S3Store(location, wrong);
            return Assert.Throws<IOException>(() => store.List("")).Message;
        }
    }
}
