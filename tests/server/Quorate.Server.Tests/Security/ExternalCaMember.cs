using System.Net;
using Google.Protobuf;
using Grpc.Core;
using Grpc.Net.Client;
using Quorate.Client;
using Quorate.Protocol;
using Quorate.Protocol.Transport.Issuing;

namespace Quorate.Server.Tests.Security;

/// <summary>
/// A member with etcd's TLS flags, whose own CA is a trusted one, and a company's CA. Its clients are bare gRPC, which neither
/// retries nor resumes.
/// </summary>
internal sealed class ExternalCaMember : IAsyncDisposable
{
    private readonly List<IDisposable> _clients = [];
    private readonly Place _place = Place.Find();
    private readonly TestAuthority _own;

    public ExternalCaMember()
    {
        _own = new TestAuthority(Folder);
        _own.Sign("server", IPAddress.Parse($"{_place.Address}")).Dispose();
        _own.Sign("root").Dispose();
        Company = new ExternalIssuer(Folder);
        Root = Connect(new ExternalIssuer.Files($"{Folder}/root.crt", $"{Folder}/root.key", default));
    }

    public string Folder { get; } = Directory.CreateTempSubdirectory("quorate-external").FullName;

    public ExternalIssuer Company { get; }

    public GrpcChannel Root { get; }

    public RunningServer Server { get; private set; } = null!;

    public string Url => $"https://{_place.Address}:{_place.ClientPort}";

    public string[] OwnFiles => [$"--cert-file={Folder}/server.crt", $"--key-file={Folder}/server.key", "--peer-auto-tls"];

    public string ExternalFile => $"{Folder}/external.crt";

    public string TrustedFile => $"{Folder}/trusted.crt";

    public string SecretFile => $"{Folder}/secret";

    private Protocol.Auth.AuthClient Auth => new(Root);

    public static Task PutAsync(GrpcChannel caller, string key, int bytes = 0) => new KV.KVClient(caller)
        .PutAsync(new() { Key = ByteString.CopyFromUtf8(key), Value = ByteString.CopyFrom(new byte[bytes]) }).ResponseAsync;

    public static Task<RangeResponse> GetAsync(GrpcChannel caller, string key) => new KV.KVClient(caller)
        .RangeAsync(new() { Key = ByteString.CopyFromUtf8(key), Serializable = true }).ResponseAsync;

    /// <summary>Returns the responses of a watch that the member has confirmed.</summary>
    public static async Task<IAsyncStreamReader<WatchResponse>> WatchAsync(GrpcChannel caller, string key, bool notifies = false)
    {
        AsyncDuplexStreamingCall<WatchRequest, WatchResponse> call = new Watch.WatchClient(caller).Watch();
        var request = new WatchCreateRequest { Key = ByteString.CopyFromUtf8(key), ProgressNotify = notifies };
        await call.RequestStream.WriteAsync(new() { CreateRequest = request });
        Assert.True(await call.ResponseStream.MoveNext() && !call.ResponseStream.Current.Canceled);
        return call.ResponseStream;
    }

    /// <param name="isExternal">Whether the company's CA is in --external-ca-file.</param>
    /// <param name="isTrusted">Whether it is in --trusted-ca-file.</param>
    public async Task StartAsync(bool isExternal = true, bool isTrusted = false)
    {
        File.Copy(Company.CaFile, ExternalFile, overwrite: true);
        await File.WriteAllLinesAsync(TrustedFile,
            [File.ReadAllText(_own.CaFile), isTrusted ? File.ReadAllText(Company.CaFile) : ""]);
        await StartWithAsync([.. OwnFiles, "--client-cert-auth", $"--trusted-ca-file={TrustedFile}",
            $"--external-ca-file={(isExternal ? ExternalFile : "")}"]);
    }

    /// <summary>
    /// Starts with a cluster secret instead, whose previous CAs are the member's own and the company's, and with an empty
    /// --external-ca-file. Authentication is enabled.
    /// </summary>
    public async Task<ClusterSecret> StartWithSecretAsync()
    {
        var secret =
            ClusterSecret.Create(DateTimeOffset.UtcNow, TimeSpan.FromDays(3650), [], [_own.Certificate, Company.Certificate]);
        await File.WriteAllTextAsync(SecretFile, secret.Export());
        await File.WriteAllTextAsync(ExternalFile, "");
        await File.WriteAllTextAsync(_own.CaFile, secret.Clients.Certificate.ExportCertificatePem());
        await StartWithAsync($"--cluster-secret={SecretFile}", $"--external-ca-file={ExternalFile}");
        return secret;
    }

    public async Task StartWithAsync(params string[] flags) => Server = await RunningServer.StartAsync(Folder, _place, flags);

    /// <summary>Adds users, and enables authentication.</summary>
    public async Task EnableAuthAsync(params string[] users)
    {
        await AddUsersAsync([.. users, "root"]);
        await Auth.AuthEnableAsync(new());
    }

    /// <summary>Adds users who may each use the key of their own name.</summary>
    public async Task AddUsersAsync(params string[] users)
    {
        foreach (string name in users)
        {
            await Auth.UserAddAsync(new() { Name = name, Options = new() { NoPassword = true } });
            await Auth.RoleAddAsync(new() { Name = name });
            await Auth.UserGrantRoleAsync(new() { User = name, Role = name });
            await Auth.RoleGrantPermissionAsync(new()
            {
                Name = name,
                Perm = new()
                {
                    Key = ByteString.CopyFromUtf8(name),
                    PermType = Protocol.Authentication.Permission.Types.Type.Readwrite,
                },
            });
        }
    }

    public Task DisableAuthAsync() => Auth.AuthDisableAsync(new()).ResponseAsync;

    public Task MakeAdministratorAsync(string user) =>
        Auth.UserGrantRoleAsync(new() { User = user, Role = "root" }).ResponseAsync;

    /// <param name="link">Wraps the decrypted stream of each connection.</param>
    public GrpcChannel Connect(ExternalIssuer.Files files, Func<Stream, Stream>? link = null)
    {
        SocketsHttpHandler handler = HandlerOf(files);
        handler.PlaintextStreamFilter = (context, _) => new(link?.Invoke(context.PlaintextStream) ?? context.PlaintextStream);
        return Keep(GrpcChannel.ForAddress(Url, new GrpcChannelOptions { HttpHandler = handler, DisposeHttpClient = true }));
    }

    /// <summary>
    /// Runs a set-up with certificates that all expire at once, some seconds later. If a busy machine needs too long for that, it
    /// is repeated with longer ones.
    /// </summary>
    /// <param name="setUp">Gets a function that connects with such a certificate for a name, and the expiry in UTC.</param>
    public async Task<T> InTimeAsync<T>(Func<Func<string, GrpcChannel>, DateTime, Task<T>> setUp)
    {
        for (int seconds = 4; ; seconds *= 2)
        {
            DateTime start = DateTime.UtcNow, end = start.AddSeconds(seconds);
            Task<T> result = setUp(name => Connect(Company.Issue(name, $"CN={name}", end - DateTime.UtcNow)), end);
            await Task.WhenAny(result);
            if (DateTime.UtcNow < start.AddSeconds(seconds / 2) || seconds > 30)
            {
                return await result;
            }
        }
    }

    public async Task StopAsync()
    {
        RunningServer? server = Server;
        Server = null!;
        await (server?.DisposeAsync() ?? default);
    }

    /// <summary>Posts JSON, and returns the status and the body of the response.</summary>
    public async Task<string> PostAsync(ExternalIssuer.Files files, string path, string body, Version? version = null)
    {
        using var http = new HttpClient(HandlerOf(files)) { DefaultRequestVersion = version ?? HttpVersion.Version11 };
        using HttpResponseMessage response = await http.PostAsync(Url + path, new StringContent(body));
        return $"{(int)response.StatusCode} {await response.Content.ReadAsStringAsync()}";
    }

    /// <param name="via">The header Via; null for none.</param>
    public async Task<string> ScrapeAsync(ExternalIssuer.Files files, string? via = null)
    {
        using var http = new HttpClient(HandlerOf(files));
        http.DefaultRequestHeaders.Authorization = new("Bearer", "meant-for-another-service");
        if (via is not null)
        {
            http.DefaultRequestHeaders.Add("Via", via);
        }

        return await http.GetStringAsync($"{Url}/metrics");
    }

    public async ValueTask DisposeAsync()
    {
        _clients.ForEach(client => client.Dispose());
        await StopAsync();
        _own.Dispose();
        Directory.Delete(Folder, recursive: true);
    }

    private SocketsHttpHandler HandlerOf(ExternalIssuer.Files files) =>
        new() { SslOptions = EtcdTls.FromFiles(_own.CaFile, files.Cert, files.Key) };

    private GrpcChannel Keep(GrpcChannel channel)
    {
        _clients.Add(channel);
        return channel;
    }
}
