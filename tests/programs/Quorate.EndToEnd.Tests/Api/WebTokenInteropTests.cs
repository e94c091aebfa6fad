using System.Security.Cryptography;
using Google.Protobuf;
using Quorate.EndToEnd.Tests.Processes;
using Quorate.Protocol;

namespace Quorate.EndToEnd.Tests.Api;

/// <summary>With the same signing keys, Quorate and Go etcd accept each other's JWTs (spec 03 §6.5).</summary>
public sealed class WebTokenInteropTests
{
    [Theory]
    [GoReleases("ES256", From = "3.5")]
    [GoReleases("PS384", From = "3.5")]
    public async Task Quorate_and_Go_etcd_accept_JWTs_issued_by_each_other(string release, string method)
    {
        string go = GoEtcd.Of(release).Etcd, directory = Directory.CreateTempSubdirectory("quorate-jwt-").FullName;
        string priv = Path.Combine(directory, "priv.pem"), pub = Path.Combine(directory, "pub.pem");
        using AsymmetricAlgorithm key = method[0] == 'E' ? ECDsa.Create(ECCurve.NamedCurves.nistP256) : RSA.Create(2048);
        await File.WriteAllTextAsync(priv, key.ExportPkcs8PrivateKeyPem());
        await File.WriteAllTextAsync(pub, key.ExportSubjectPublicKeyInfoPem());
        string[] flags = [$"--auth-token=jwt,sign-method={method},priv-key={priv},pub-key={pub},ttl=10m", "--bcrypt-cost=4"];
        await using TestCluster ours = await TestCluster.StartAsync([Programs.Etcd], flags);
        await using TestCluster theirs = await TestCluster.StartAsync([go], flags);
        using Connection our = new(ours.Members[0]), their = new(theirs.Members[0]);
        string ourToken = await EnableAsync(our), theirToken = await EnableAsync(their);
        var put = new PutRequest { Key = ByteString.CopyFromUtf8("a") };
        await our.Kv.PutAsync(put, new Grpc.Core.Metadata { { "token", theirToken } });
        await their.Kv.PutAsync(put, new Grpc.Core.Metadata { { "token", ourToken } });
        Directory.Delete(directory, recursive: true);
    }

    private static async Task<string> EnableAsync(Connection server)
    {
        await server.Auth.UserAddAsync(new AuthUserAddRequest { Name = "root", Password = "p", Options = new() });
        await server.Auth.UserGrantRoleAsync(new AuthUserGrantRoleRequest { User = "root", Role = "root" });
        await server.Auth.AuthEnableAsync(new AuthEnableRequest());
        return (await server.Auth.AuthenticateAsync(new AuthenticateRequest { Name = "root", Password = "p" })).Token;
    }
}
