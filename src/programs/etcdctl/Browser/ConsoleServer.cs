using System.Net;
using System.Net.Sockets;
using System.Security.Cryptography;
using System.Text;
using Quorate.Client;
using Quorate.Client.Members;
using Quorate.CommandLine;
using Quorate.WebConsole;

namespace Quorate.Etcdctl.Browser;

/// <summary>
/// Serves the web console on the loopback address. Every path begins with a random token, which keeps other local users out. A
/// cookie would not do, because browsers send it to all ports of a host. The pages send no Referer, and can load nothing from
/// other origins.
/// </summary>
internal sealed class ConsoleServer : IDisposable
{
    private const string Pages = "/console/";
    private const int RefusalMilliseconds = 60_000;

    private readonly string _root = "/" + RandomNumberGenerator.GetHexString(32, lowercase: true);
    private readonly HttpListener _listener = new();
    private readonly ConsoleCaller _caller;
    private readonly GrpcBridge _bridge;
    private readonly MemberHttpFetcher _documents;
    private long _refusedUntil;

    /// <param name="port">The TCP port to listen on; 0 to choose a free one.</param>
    /// <param name="flags">The connection flags to include in the etcdctl commands that the pages show.</param>
    public ConsoleServer(EtcdClient client, int port, bool isReadOnly, IReadOnlyList<string> flags)
    {
        _caller = new ConsoleCaller(client, isReadOnly, IsRootAsync) { Flags = flags };
        _bridge = new GrpcBridge(client.Connection, isReadOnly);
        _documents = new MemberHttpFetcher(client.Connection);
        port = port == 0 ? FindFreePort() : port;
        string origin = $"http://127.0.0.1:{port}";
        Url = origin + _root + Pages;
        try
        {
            _listener.Prefixes.Add(origin + "/");
            _listener.Start();
        }
        catch (HttpListenerException error)
        {
            throw new CommandException(ExitCodes.Error, $"cannot listen on {origin}: {error.Message}");
        }

        AddLocalhost(port);
    }

    public string Url { get; }

    public async Task RunAsync(CancellationToken stop)
    {
        try
        {
            while (true)
            {
                HttpListenerContext http = await _listener.GetContextAsync().WaitAsync(stop);
                _ = Task.Run(() => HandleAsync(http, stop), stop);
            }
        }
        catch (OperationCanceledException)
        {
            // The user has ended the command.
        }
    }

    public void Dispose() => _listener.Close();

    /// <summary>Asks the system for a free port on the loopback address, because HttpListener cannot choose one itself.</summary>
    private static int FindFreePort()
    {
        using var probe = new TcpListener(IPAddress.Loopback, 0);
        probe.Start();
        return ((IPEndPoint)probe.LocalEndpoint).Port;
    }

    /// <summary>
    /// Also serves the name "localhost", since HttpListener answers only for names that it was given. It listens at the address
    /// of such a name, so the name is added only if all of its addresses are loopback addresses.
    /// </summary>
    private void AddLocalhost(int port)
    {
        try
        {
            if (Dns.GetHostAddresses("localhost").All(IPAddress.IsLoopback))
            {
                _listener.Prefixes.Add($"http://localhost:{port}/");
            }
        }
        catch (Exception error) when (error is SocketException or HttpListenerException)
        {
            // Serving "localhost" is optional, because the URL that is printed has 127.0.0.1.
        }
    }

    private async Task HandleAsync(HttpListenerContext http, CancellationToken stop)
    {
        Task responding = RespondAsync(http, stop);
        await responding.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        if (responding.IsCompletedSuccessfully)
        {
            http.Response.Close();
        }
        else
        {
            http.Response.Abort();
        }
    }

    private async Task RespondAsync(HttpListenerContext http, CancellationToken stop)
    {
        (HttpListenerRequest request, HttpListenerResponse response) = (http.Request, http.Response);
        response.Headers["Cache-Control"] = "no-store";
        foreach ((string name, string value) in ConsoleAsset.SecurityHeaders(request.UserHostName ?? "", isHttps: false))
        {
            response.Headers[name] = value;
        }

        string path = request.Url!.AbsolutePath;
        if (!IsAllowed(request, path))
        {
            await SendAsync(response, HttpStatusCode.Forbidden, "Open the URL that etcdctl console has printed"u8.ToArray());
            return;
        }

        path = path[_root.Length..];
        response.ContentType = "application/json";
        if (request.IsWebSocketRequest)
        {
            await _bridge.StreamAsync(http, path, stop);
        }
        else if (request.HttpMethod == "POST")
        {
            await (path.StartsWith(ConsoleRoutes.Prefix, StringComparison.Ordinal)
                ? ConsoleRoutes.RespondAsync(_caller, path, request.InputStream, response.OutputStream, stop)
                : _bridge.CallAsync(http, path, stop));
        }
        else if (path.StartsWith(Pages, StringComparison.Ordinal)
            && ConsoleAsset.Read(path[Pages.Length..], _caller.IsReadOnly) is { } file)
        {
            await SendAsync(response, HttpStatusCode.OK, file.Plain, file.ContentType);
        }
        else
        {
            (HttpStatusCode status, byte[] document) = await _documents.GetAsync(path, stop);
            await SendAsync(response, status, document);
        }
    }

    private static ValueTask SendAsync(HttpListenerResponse response, HttpStatusCode status, byte[] body,
        string type = "text/plain")
    {
        (response.StatusCode, response.ContentType, response.ContentLength64) = ((int)status, type, body.Length);
        return response.OutputStream.WriteAsync(body);
    }

    /// <summary>
    /// Whether a request has the token in its path, a loopback name as its host, and no foreign origin. The last two keep other
    /// web sites out even if they know the token, including those that point their name here by DNS rebinding.
    /// </summary>
    private bool IsAllowed(HttpListenerRequest request, string path) =>
        request.UserHostName?.Split(':')[0] is "127.0.0.1" or "localhost"
        && (request.Headers["Origin"] is not { } origin || origin == $"http://{request.UserHostName}")
        && path.Length > _root.Length
        && CryptographicOperations.FixedTimeEquals(Encoding.UTF8.GetBytes(path[.._root.Length]), Encoding.UTF8.GetBytes(_root));

    /// <summary>
    /// Finds out whether the user is root now. A refusal is remembered for a minute, because each one is audited. While the
    /// answer is unknown, for lack of a leader or after a transient error, this returns true; the members still check every call.
    /// </summary>
    private async Task<bool> IsRootAsync()
    {
        if (Environment.TickCount64 < _refusedUntil)
        {
            return false;
        }

        try
        {
            if (!await SessionRoute.LacksLeaderAsync(_caller.Client, CancellationToken.None))
            {
                await _caller.Client.CallAsync(RootRoleCheck.Start, isRead: true);
            }

            return true;
        }
        catch (EtcdException error)
        {
            if (!error.IsTransient)
            {
                _refusedUntil = Environment.TickCount64 + RefusalMilliseconds;
            }

            return error.IsTransient;
        }
    }
}
