using System.Diagnostics;
using System.Net.Http.Headers;
using System.Security.Cryptography;

namespace Quorate.Bench.Kubernetes;

/// <summary>A real <c>kube-apiserver</c> that stores its objects in the cluster under test.</summary>
internal sealed class ApiServer : IDisposable
{
    private const int Port = 6443;
    private static readonly TimeSpan s_startLimit = TimeSpan.FromMinutes(3);

    private readonly Process _process;
    private readonly HttpClient _client;
    private volatile string? _lastLine;

    public ApiServer(ServerUnderTest store)
    {
        string folder = Environment.GetEnvironmentVariable("QUORATE_KUBERNETES")
            ?? throw new IOException("run this row through bench/side-by-side, or set QUORATE_KUBERNETES");
        Tls tls = Tls.Current ?? throw new IOException("the API server needs --tls");
        string stem = store.DirectoryOf(0), address = store.Addresses[0], token = RandomNumberGenerator.GetHexString(32);
        File.WriteAllText($"{stem}.tokens", $"{token},bench,bench,system:masters\n");
        _process = Process.Start(new ProcessStartInfo(Path.Combine(folder, "kube-apiserver"),
        [
            $"--etcd-servers={string.Join(',', store.Addresses.Select(each => Tls.Url(each, 2379)))}",
            $"--etcd-cafile={stem}.ca", $"--etcd-certfile={stem}.crt", $"--etcd-keyfile={stem}.key",
            $"--bind-address={address}", $"--advertise-address={address}", $"--secure-port={Port}",
            $"--tls-cert-file={stem}.crt", $"--tls-private-key-file={stem}.key", $"--token-auth-file={stem}.tokens",
            $"--service-account-key-file={stem}.key", $"--service-account-signing-key-file={stem}.key",
            $"--service-account-issuer={Tls.Url(address, Port)}", "--endpoint-reconciler-type=none",
        ])
        {
            RedirectStandardError = true,
        })!;
        _process.ErrorDataReceived += (_, line) => _lastLine = line.Data ?? _lastLine;
        _process.BeginErrorReadLine();
        _client = new HttpClient(new SocketsHttpHandler { UseProxy = false, SslOptions = { CertificateChainPolicy = tls.Trust } })
        {
            BaseAddress = new Uri(Tls.Url(address, Port)),
            DefaultRequestHeaders = { Authorization = new AuthenticationHeaderValue("Bearer", token) },
        };
    }

    public TimeSpan CpuTime => _process.TotalProcessorTime;

    public async Task WaitUntilReadyAsync()
    {
        for (var watch = Stopwatch.StartNew(); !_process.HasExited && watch.Elapsed < s_startLimit; await Task.Delay(250))
        {
            try
            {
                await _client.GetStringAsync("/readyz");
                await _client.GetStringAsync("/api/v1/namespaces/default");
                return;
            }
            catch (HttpRequestException)
            {
                // It is still starting.
            }
        }

        throw new IOException($"kube-apiserver does not start: {_lastLine}");
    }

    public Task CreateAsync(string collection, string json) => SendAsync(HttpMethod.Post, collection, json, "application/json");

    public Task PatchAsync(string path, string json) => SendAsync(HttpMethod.Patch, path, json, "application/merge-patch+json");

    public void Dispose()
    {
        _client.Dispose();
        _process.Kill();
        _process.WaitForExit();
        _process.Dispose();
    }

    private async Task SendAsync(HttpMethod method, string path, string json, string type)
    {
        using var request = new HttpRequestMessage(method, path);
        request.Content = new StringContent(json, new MediaTypeHeaderValue(type));
        try
        {
            using HttpResponseMessage response = await _client.SendAsync(request);
            response.EnsureSuccessStatusCode();
        }
        catch (Exception error) when (error is HttpRequestException or TaskCanceledException)
        {
            throw new IOException($"{method} {path}: {error.Message}", error);
        }
    }
}
