using Google.Protobuf;
using Grpc.Core.Interceptors;
using Quorate.EndToEnd.Tests.Processes;
using Quorate.Protocol;

namespace Quorate.EndToEnd.Tests.Stress;

/// <summary>A member or the proxy, as a client on its host sees it. Link faults do not affect that client.</summary>
internal sealed class Endpoint(Service service, string plainUrl) : IDisposable
{
    public const string Password = "secret";

    private readonly HttpClient _http = new(Connection.HandlerFor(service.Host)) { Timeout = TimeSpan.FromSeconds(20) };

    public Service Service => service;

    public string Name => service.Name;

    /// <summary>A client URL without TLS, to which thousands of connections are cheap to open.</summary>
    public string PlainUrl => plainUrl;

    /// <summary>A lasting connection. A member knows it as root by its certificate.</summary>
    public Connection Calls { get; } = new(service.Host, service.Host.ClientUrl);

    public static ByteString Bytes(string text) => ByteString.CopyFromUtf8(text);

    /// <summary>The end of the range of a prefix that ends with a slash.</summary>
    public static ByteString EndOf(string prefix) => Bytes(prefix[..^1] + "0");

    /// <summary>Opens a new connection and logs in with root's password.</summary>
    public async Task<Connection> LogInAsync(DateTime deadline, string? url = null)
    {
        string? token = null;
        var connection = new Connection(service.Host, url ?? service.Host.ClientUrl,
            calls => calls.Intercept(headers => token is null ? headers : [new("token", token)]));
        try
        {
            var login = new AuthenticateRequest { Name = "root", Password = Password };
            token = (await connection.Auth.AuthenticateAsync(login, deadline: deadline)).Token;
            return connection;
        }
        catch
        {
            connection.Dispose();
            throw;
        }
    }

    /// <summary>Starts a watch of all keys that always resumes here.</summary>
    public RecordedWatch Watch(long first) => new(() => LogInAsync(Connection.Within(5)), first) { ResumesCancelled = true };

    /// <summary>Returns the revision of the write.</summary>
    public async Task<long> PutAsync(string key, DateTime deadline, int bytes = 0, long lease = 0)
    {
        var put = new PutRequest { Key = Bytes(key), Value = ByteString.CopyFrom(new byte[bytes]), Lease = lease };
        return (await Calls.Kv.PutAsync(put, deadline: deadline)).Header.Revision;
    }

    public async Task<RangeResponse> GetAsync(string key, DateTime deadline, long revision = 0) =>
        await Calls.Kv.RangeAsync(new RangeRequest { Key = Bytes(key), Revision = revision }, deadline: deadline);

    /// <summary>Fetches an HTTP page. Throws unless its status is 200.</summary>
    public async Task<string> PageAsync(string path)
    {
        using HttpResponseMessage response = await _http.GetAsync(service.Host.ClientUrl + path);
        string text = await response.Content.ReadAsStringAsync();
        return response.IsSuccessStatusCode ? text : throw new HttpRequestException($"{path}: {response.StatusCode}, {text}");
    }

    public void Dispose()
    {
        Calls.Dispose();
        _http.Dispose();
    }
}
