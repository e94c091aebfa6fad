using System.Net;
using Google.Protobuf;
using Grpc.Core;
using Grpc.Net.Client;
using Quorate.Protocol;
using Quorate.Protocol.Transport.Issuing;
using Quorate.Server.Hosting;
using static Quorate.Server.Tests.Security.ExternalCaMember;

namespace Quorate.Server.Tests.Security;

/// <summary>The rights of a company's certificates, by the files in which their CA is.</summary>
[LinuxOnly]
public sealed class ExternalCallerTests : IAsyncDisposable
{
    private const string Pod = "spiffe://corp/ns/pay/sa/api";
    private const string Remedy = "etcdctl auth enable";
    private const string ReadAnn = """{"key":"YW5u"}""";

    private readonly ExternalCaMember _member = new();

    public ValueTask DisposeAsync() => _member.DisposeAsync();

    [Fact]
    public async Task While_authentication_is_off_an_external_caller_is_refused_on_every_route()
    {
        await _member.StartAsync();
        ExternalIssuer.Files files = _member.Company.Issue("ann", "CN=ann");
        GrpcChannel ann = _member.Connect(files);

        Marshaller<byte[]> raw = Marshallers.Create<byte[]>(bytes => bytes, bytes => bytes);
        foreach (string[] name in RpcMethod.All.Values.Where(method => method.Right != RpcRight.Anyone)
            .Select(method => method.FullName.Split('/')))
        {
            var method = new Method<byte[], byte[]>(MethodType.ServerStreaming, name[1], name[2], raw, raw);
            using AsyncServerStreamingCall<byte[]> call =
                ann.CreateCallInvoker().AsyncServerStreamingCall(method, null, new(), []);
            await AssertFailsAsync(call.ResponseStream.MoveNext(), Remedy);
        }

        foreach (string path in (string[])["/v3/kv/range", "/v3/lease/leases", "/quorate/console/sizes", "/quorate/load"])
        {
            Assert.Matches($"^403 .*{Remedy}", await _member.PostAsync(files, path, ReadAnn));
        }

        await _member.Server.ConcernAsync(ConcernKind.Other, "The callers of external CAs are refused");
        await _member.EnableAuthAsync("ann");
        await PutAsync(ann, "ann");
        await Eventually.HoldsAsync(() => _member.Server.Member.Verdict.Concerns.Count == 0);
    }

    [Fact]
    public async Task Disabling_authentication_ends_the_streams_of_external_callers_and_lets_no_write_slip_through()
    {
        await _member.StartAsync();
        await _member.EnableAuthAsync("ann");
        GrpcChannel ann = _member.Connect(_member.Company.Issue("ann", "CN=ann"));
        IAsyncStreamReader<WatchResponse> external = await WatchAsync(ann, "ann"), own = await WatchAsync(_member.Root, "ann");
        Task[] writers = [.. Enumerable.Range(0, 32).Select(async _ =>
        {
            Exception? error;
            do
            {
                error = await Record.ExceptionAsync(() => PutAsync(ann, "other"));
            }
            while (error is RpcException { Status.Detail: "etcdserver: permission denied" });
        })];
        await _member.Server.Log.LineAsync("denied a call with a certificate");

        await _member.DisableAuthAsync();

        await Task.WhenAll(writers);
        Assert.Empty((await GetAsync(_member.Root, "other")).Kvs);
        await AssertFailsAsync(external.MoveNext(), Remedy);
        await PutAsync(_member.Root, "ann");
        Assert.True(await own.MoveNext());
    }

    [Fact]
    public async Task Disabling_authentication_lets_no_call_of_a_pod_without_a_user_slip_through()
    {
        await _member.StartAsync();
        await _member.EnableAuthAsync();
        GrpcChannel pod = _member.Connect(_member.Company.Issue("pod", Pod));
        for (int round = 0; round < 10; round++)
        {
            Task[] readers = [.. Enumerable.Range(0, 32).Select(async _ =>
            {
                RpcException error;
                do
                {
                    error = await Assert.ThrowsAsync<RpcException>(() => GetAsync(pod, "root"));
                }
                while (!error.Status.Detail.Contains(Remedy, StringComparison.Ordinal));
            })];

            await _member.DisableAuthAsync();

            await Task.WhenAll(readers);
            await new Protocol.Auth.AuthClient(_member.Root).AuthEnableAsync(new());
        }
    }

    [Fact]
    public async Task A_CA_in_both_files_keeps_full_access_until_it_leaves_the_trusted_one()
    {
        await _member.StartAsync(isTrusted: true);
        await PutAsync(_member.Connect(_member.Company.Issue("admin", "CN=root")), "a");
        GrpcChannel ann = _member.Connect(_member.Company.Issue("ann", "CN=ann"));
        IAsyncStreamReader<WatchResponse> watch = await WatchAsync(ann, "a");

        File.WriteAllBytes(_member.TrustedFile, File.ReadAllBytes($"{_member.Folder}/authority.crt"));

        await Assert.ThrowsAsync<RpcException>(() => watch.MoveNext());
        await AssertFailsAsync(GetAsync(_member.Connect(_member.Company.Issue("ann", "CN=ann")), "a"), Remedy);
    }

    [Fact]
    public async Task Without_a_secret_an_external_caller_needs_a_user_and_cannot_be_root()
    {
        await _member.StartAsync();
        await _member.EnableAuthAsync();
        var leases = new Lease.LeaseClient(_member.Connect(_member.Company.Issue("bob", "CN=bob")));

        await AssertFailsAsync(leases.LeaseGrantAsync(new() { TTL = 60 }).ResponseAsync, "permission denied");
        await _member.Server.AssertRejectsAsync(_member.Server.At.ClientPort, "bad certificate", "cannot certify the user root",
            _member.Company.Issue("admin", "CN=root").Load());
    }

    [Fact]
    public async Task The_file_is_read_again_and_a_withdrawn_CA_loses_its_connections()
    {
        await _member.StartAsync();
        await _member.EnableAuthAsync("ann");
        var successor = new ExternalIssuer(_member.Folder, "successor");
        IAsyncStreamReader<WatchResponse> watch = await WatchAsync(_member.Connect(_member.Company.Issue("a", "CN=ann")), "ann");

        await File.WriteAllTextAsync(_member.ExternalFile, File.ReadAllText(successor.CaFile)[..^40]);
        await _member.Server.ConcernAsync(ConcernKind.TlsFileInvalid, "still trusts all earlier CAs");
        await PutAsync(_member.Connect(_member.Company.Issue("b", "CN=ann")), "ann");
        Assert.True(await watch.MoveNext());

        File.WriteAllBytes(_member.ExternalFile, File.ReadAllBytes(successor.CaFile));
        await Assert.ThrowsAsync<RpcException>(() => watch.MoveNext());
        await PutAsync(_member.Connect(successor.Issue("c", "CN=ann")), "ann");
    }

    [Fact]
    public async Task A_file_of_which_a_CA_would_be_lost_prevents_the_start()
    {
        string ca = File.ReadAllText(_member.Company.CaFile);
        await File.WriteAllTextAsync(_member.Company.CaFile, $"{ca}\n{ca[1..]}");

        Assert.Contains("--external-ca-file", (await Assert.ThrowsAsync<StartException>(() => _member.StartAsync())).Message);
    }

    [Fact]
    public async Task An_appended_binary_CA_stops_only_a_member_without_data()
    {
        byte[] pem = File.ReadAllBytes(_member.Company.CaFile);
        byte[] mixed = [.. pem, (byte)'\n', .. new ExternalIssuer(_member.Folder, "binary").Certificate.RawData];
        File.WriteAllBytes(_member.Company.CaFile, mixed);
        Assert.Contains("openssl x509", (await Assert.ThrowsAsync<OptionsException>(() => _member.StartAsync())).Message);
        File.WriteAllBytes(_member.Company.CaFile, pem);
        await _member.StartAsync();
        await _member.EnableAuthAsync("ann");
        await _member.StopAsync();

        File.WriteAllBytes(_member.Company.CaFile, mixed);
        await _member.StartAsync();

        await _member.Server.ConcernAsync(ConcernKind.TlsFileInvalid, "openssl x509 -inform DER");
        await PutAsync(_member.Connect(_member.Company.Issue("ann", "CN=ann")), "ann");
    }

    [Fact]
    public async Task With_a_blank_file_alone_a_member_starts_and_admits_nobody()
    {
        await File.WriteAllTextAsync(_member.ExternalFile, "# none\n");
        await _member.StartWithAsync([.. _member.OwnFiles, "--client-cert-auth", $"--external-ca-file={_member.ExternalFile}"]);

        await _member.Server.AssertRejectsAsync(_member.Server.At.ClientPort, "certificate required", "didn't provide");
        await _member.Server.AssertRejectsAsync(_member.Server.At.ClientPort, "unknown certificate authority", "CN=ann",
            _member.Company.Issue("ann", "CN=ann").Load());
    }

    [Fact]
    public async Task A_member_with_only_external_CAs_names_a_remedy_that_works()
    {
        await _member.StartWithAsync([.. _member.OwnFiles, $"--external-ca-file={_member.Company.CaFile}"]);
        ExternalIssuer.Files ann = _member.Company.Issue("ann", "CN=ann");
        await AssertFailsAsync(new Protocol.Auth.AuthClient(_member.Connect(ann)).AuthEnableAsync(new()).ResponseAsync,
            "--trusted-ca-file. A member with neither needs a restart with that flag and --client-cert-auth");
        await _member.StopAsync();

        await _member.StartAsync();
        await _member.EnableAuthAsync("ann");

        await PutAsync(_member.Connect(ann), "ann");
    }

    [Fact]
    public async Task A_caller_whose_CA_stays_as_an_external_one_delays_a_retirement_while_authentication_is_off()
    {
        ClusterSecret secret = await _member.StartWithSecretAsync();
        File.WriteAllText(_member.SecretFile, secret.WithExternal([_member.Company.Certificate], DateTimeOffset.UtcNow).Export());
        await _member.AddUsersAsync("app");
        await _member.DisableAuthAsync();
        await WatchAsync(_member.Connect(_member.Company.Issue("app", "CN=app", TimeSpan.FromDays(365))), "app");

        await _member.Server.ConcernAsync(ConcernKind.SecretRotation, "(whose external CA needs `etcdctl auth enable`), root at");

        await new Protocol.Auth.AuthClient(_member.Root).AuthEnableAsync(new());
        await _member.Server.ConcernAsync(ConcernKind.SecretRotation, "still used by root at");
    }

    [Fact]
    public async Task A_SPIFFE_ID_is_the_only_name_of_its_certificate_and_a_denial_logs_it()
    {
        await _member.StartAsync();
        await _member.EnableAuthAsync("deploy", Pod);

        await PutAsync(_member.Connect(_member.Company.Issue("api", $"CN=api|{Pod}")), Pod);
        await Assert.ThrowsAsync<RpcException>(
            () => PutAsync(_member.Connect(_member.Company.Issue("blog", "CN=deploy|spiffe://corp/blog")), "deploy"));
        await _member.Server.Log.LineAsync("denied a call with a certificate", "\"name\":\"spiffe://corp/blog\"");
    }

    [Fact]
    public async Task The_log_names_each_key_that_a_program_is_denied_but_does_not_grow_without_bound()
    {
        await _member.StartAsync();
        await _member.EnableAuthAsync("ann");
        GrpcChannel ann = _member.Connect(_member.Company.Issue("ann", "CN=ann"));
        using AsyncDuplexStreamingCall<WatchRequest, WatchResponse> watch = new Watch.WatchClient(ann).Watch();
        (ByteString start, ByteString end) = (ByteString.CopyFromUtf8("/jobs/"), ByteString.CopyFromUtf8("/jobs0"));

        await watch.RequestStream.WriteAsync(new WatchRequest { CreateRequest = new() { Key = start, RangeEnd = end } });
        await _member.Server.Log.LineAsync("denied a call", """key:\"/jobs/\" range_end:\"/jobs0""");
        foreach (string key in Enumerable.Repeat("/retried", 40).Concat(Enumerable.Range(0, 200).Select(each => $"/key{each}")))
        {
            await AssertFailsAsync(GetAsync(ann, key), "permission denied");
        }

        await _member.Server.Log.LineAsync("denied a call", "/key9");
        Assert.InRange(_member.Server.Log.Text.Split("denied a call").Length, 12, 200);
    }

    [Fact]
    public async Task A_watch_that_is_refused_as_nameless_does_not_make_its_stream_depend_on_a_password()
    {
        await _member.StartAsync();
        await _member.EnableAuthAsync(Pod);
        var auth = new Protocol.Auth.AuthClient(_member.Root);
        using AsyncDuplexStreamingCall<WatchRequest, WatchResponse> watch =
            new Watch.WatchClient(_member.Connect(_member.Company.Issue("pod", Pod))).Watch();
        Assert.False((await CreateAsync()).Canceled);
        await auth.UserDeleteAsync(new() { Name = Pod });
        Assert.True(await watch.ResponseStream.MoveNext() && watch.ResponseStream.Current.Canceled);
        Assert.True((await CreateAsync()).Canceled);
        await auth.UserAddAsync(new() { Name = Pod, Password = "first" });
        await auth.UserGrantRoleAsync(new() { User = Pod, Role = Pod });
        Assert.False((await CreateAsync()).Canceled);

        await auth.UserChangePasswordAsync(new() { Name = Pod, Password = "second" });
        await auth.UserRevokeRoleAsync(new() { Name = Pod, Role = Pod });

        Assert.True(await watch.ResponseStream.MoveNext());
        Assert.EndsWith("permission denied", watch.ResponseStream.Current.CancelReason, StringComparison.Ordinal);

        async Task<WatchResponse> CreateAsync()
        {
            await watch.RequestStream.WriteAsync(new() { CreateRequest = new() { Key = ByteString.CopyFromUtf8(Pod) } });
            Assert.True(await watch.ResponseStream.MoveNext());
            return watch.ResponseStream.Current;
        }
    }

    [Fact]
    public async Task A_request_in_HTTP_1_0_counts_as_relayed()
    {
        await _member.StartAsync();
        await _member.EnableAuthAsync("ann");
        ExternalIssuer.Files ann = _member.Company.Issue("ann", "CN=ann");

        Assert.StartsWith("200 ", await _member.PostAsync(ann, "/v3/kv/range", ReadAnn));
        Assert.StartsWith("200 ", await _member.PostAsync(ann, "/v3/kv/range", ReadAnn, HttpVersion.Version20));
        Assert.Matches("^400 .*in HTTP/1.0", await _member.PostAsync(ann, "/v3/kv/range", ReadAnn, HttpVersion.Version10));
    }

    [Fact]
    public async Task A_login_that_needs_an_external_CA_names_the_flag()
    {
        await _member.StartAsync(isExternal: false, isTrusted: true);
        await _member.EnableAuthAsync("ann", Pod);

        await AssertFailsAsync(PutAsync(_member.Connect(_member.Company.Issue("pod", Pod)), Pod), "user name is empty");
        await _member.Server.Log.LineAsync(Pod, "--external-ca-file");
        Assert.Matches("^400 .*--external-ca-file",
            await _member.PostAsync(_member.Company.Issue("ann", "CN=ann"), "/v3/kv/range", ReadAnn));
        await _member.Server.Log.LineAsync("\"name\":\"ann\"", "--external-ca-file");
    }

    private static async Task AssertFailsAsync(Task call, string text) =>
        Assert.Contains(text, (await Assert.ThrowsAsync<RpcException>(() => call)).Status.Detail);
}
