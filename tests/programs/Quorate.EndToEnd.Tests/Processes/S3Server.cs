using System.Net;
using System.Net.Sockets;
using Amazon.Runtime;
using Quorate.Backup.Stores;

namespace Quorate.EndToEnd.Tests.Processes;

/// <summary>
/// A real S3 server with the bucket "backups", on a loopback address of its own. The environment variable QUORATE_S3_SERVERS
/// names the folder that contains the SeaweedFS and rclone executables.
/// </summary>
internal sealed class S3Server : IAsyncDisposable
{
    public const string Bucket = "backups";

    private const string KeyId = "quorate";
    private const string Secret = "quorate-secret";

    private readonly string _folder;
    private readonly string _address = Host.Loopback().Address;
    private readonly int[] _ports;
    private RunningProgram? _program;

    private S3Server(string folder)
    {
        _folder = Directory.CreateDirectory(folder).FullName;
        TcpListener[] listeners = [.. Enumerable.Range(0, 8).Select(_ => new TcpListener(IPAddress.Parse(_address), 0))];
        Array.ForEach(listeners, listener => listener.Start());
        _ports = [.. listeners.Select(listener => ((IPEndPoint)listener.LocalEndpoint).Port)];
        Array.ForEach(listeners, listener => listener.Dispose());
    }

    public IPEndPoint Address => new(IPAddress.Parse(_address), _ports[0]);

    /// <summary>
    /// The path of the CA certificate that signed the S3 server's certificate; null if the server does not use TLS.
    /// </summary>
    public string? AuthorityFile { get; private set; }

    public string Endpoint => $"{(AuthorityFile is null ? "http" : "https")}://{Address}";

    /// <summary>
    /// The S3 settings for a backup store inside the test process. Every setting is given, so that the AWS SDK does not look up
    /// any defaults.
    /// </summary>
    public S3Options Options => new()
    {
        Endpoint = Endpoint,
        Region = "us-east-1",
        Credentials = new BasicAWSCredentials(KeyId, Secret),
        AuthorityFile = AuthorityFile,
    };

    /// <summary>
    /// The environment variables for etcdutl. They keep the AWS SDK from reading the machine's own profiles and instance
    /// metadata.
    /// </summary>
    public Dictionary<string, string> Variables => new()
    {
        ["AWS_ENDPOINT_URL_S3"] = Endpoint,
        ["AWS_ACCESS_KEY_ID"] = KeyId,
        ["AWS_SECRET_ACCESS_KEY"] = Secret,
        ["AWS_CA_BUNDLE"] = AuthorityFile ?? "",
        ["AWS_CONFIG_FILE"] = $"{_folder}/config",
        ["AWS_SHARED_CREDENTIALS_FILE"] = $"{_folder}/credentials",
        ["AWS_EC2_METADATA_DISABLED"] = "true",
        ["no_proxy"] = _address,
    };

    /// <param name="kind">"seaweedfs" or "rclone". The rclone server uses TLS with a certificate from a private CA.</param>
    public static async Task<S3Server> StartAsync(string kind, string folder)
    {
        string? programs = Environment.GetEnvironmentVariable("QUORATE_S3_SERVERS");
        Needs.Require(!string.IsNullOrEmpty(programs), "QUORATE_S3_SERVERS does not name a folder with weed and rclone");
        var server = new S3Server(folder);
        try
        {
            server._program = kind == "rclone" ? server.StartRclone(programs!) : server.StartSeaweedFs(programs!);
            await server.MakeBucketAsync();
            return server;
        }
        catch
        {
            await server.DisposeAsync();
            throw;
        }
    }

    public ValueTask DisposeAsync() => _program?.DisposeAsync() ?? default;

    private RunningProgram StartRclone(string programs)
    {
        using var authority = new TestAuthority(_folder);
        authority.Sign("server", Address.Address).Dispose();
        AuthorityFile = authority.CaFile;
        return RunningProgram.Start($"{programs}/rclone",
        [
            "serve", "s3", Directory.CreateDirectory($"{_folder}/data").FullName, $"--addr={Address}", "--config=",
            $"--auth-key={KeyId},{Secret}", $"--cert={_folder}/server.crt", $"--key={_folder}/server.key",
        ]);
    }

    private RunningProgram StartSeaweedFs(string programs)
    {
        File.WriteAllText($"{_folder}/s3.json", $$"""
            { "identities": [{ "name": "test", "credentials": [{ "accessKey": "{{KeyId}}", "secretKey": "{{Secret}}" }],
              "actions": ["Admin", "Read", "Write", "List"] }] }
            """);
        string[] ports = ["s3", "master", "volume", "filer"];
        return RunningProgram.Start($"{programs}/weed",
        [
            "-logtostderr", "server", $"-dir={_folder}", $"-ip={_address}", "-s3", $"-s3.config={_folder}/s3.json",
            "-s3.port.iceberg=0", "-master.telemetry=false", "-master.volumeSizeLimitMB=64", "-volume.max=100",
            "-volume.minFreeSpace=0", $"-s3.localSocket={_folder}/s3.sock", $"-filer.localSocket={_folder}/filer.sock",
            .. ports.SelectMany((name, index) =>
                (string[])[$"-{name}.port={_ports[2 * index]}", $"-{name}.port.grpc={_ports[(2 * index) + 1]}"]),
        ], environment: new Dictionary<string, string> { ["no_proxy"] = _address });
    }

    /// <summary>
    /// Creates the bucket and waits until a file can be stored, because SeaweedFS responds to requests before it accepts files.
    /// </summary>
    private async Task MakeBucketAsync()
    {
        using var bucket = new BucketClient($"s3://{Bucket}", Options);
        string failure = "";
        await Eventually.HoldsAsync(() => Task.Run(() =>
        {
            _ = Try(token => bucket.Client.PutBucketAsync(Bucket, token));
            return Try(token => bucket.Client.PutObjectAsync(bucket.NewPut("ready", new byte[10_000]), token));
        }), () => $"{failure}\n{_program!.Ending}", seconds: 180);

        bool Try<T>(Func<CancellationToken, Task<T>> request)
        {
            try
            {
                failure = "";
                bucket.Send("prepare", "", request, retries: false);
            }
            catch (IOException error)
            {
                failure = error.Message;
            }

            return failure.Length == 0;
        }
    }
}
