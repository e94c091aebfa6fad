using System.Net;
using System.Text.Json;
using Microsoft.Extensions.ServiceDiscovery;
using Quorate.Client;
using Quorate.Protocol.Text;

namespace Quorate.Extensions.ServiceDiscovery;

/// <summary>Where a registered host is reached: a URL, or only a host with an optional port.</summary>
internal sealed record ServiceAddress
{
    /// <summary>
    /// A placeholder scheme that lets <see cref="Uri"/> parse an address without one. Unlike http, it implies no default port.
    /// </summary>
    private const string AnyScheme = "any";

    private readonly Uri _url;

    private ServiceAddress(Uri url) => _url = url;

    /// <summary>
    /// Reads a URL, or the JSON of the resolver in etcd's Go client (spec 03 §7.1). Returns null for any other value.
    /// </summary>
    public static ServiceAddress? Parse(EtcdBytes saved)
    {
        string value = FileText.Decode(saved.Memory.Span).Trim();
        if (!value.StartsWith('{'))
        {
            return OfUrl(value);
        }

        try
        {
            using var json = JsonDocument.Parse(value);
            return Field(json, "Addr") is { } address ? OfUrl(Field(json, "Url")) ?? OfUrl(address) ?? OfHost(address) : null;
        }
        catch (Exception error) when (error is JsonException or InvalidOperationException)
        {
            return null;
        }
    }

    /// <summary>
    /// Whether the host can be called with a scheme. An address that was registered without a scheme accepts any.
    /// </summary>
    public bool Serves(string scheme) => _url.Scheme == AnyScheme || HasScheme(scheme);

    public bool HasScheme(string scheme) => _url.Scheme.Equals(scheme, StringComparison.OrdinalIgnoreCase);

    public ServiceAddress WithDefaultScheme(string scheme) =>
        _url.Scheme == AnyScheme ? new ServiceAddress(new Uri($"{scheme}://{_url.Authority}")) : this;

    public DnsEndPoint ToHostAndPort(int defaultPort) => new(_url.Host, _url.Port < 0 ? defaultPort : _url.Port);

    /// <summary>
    /// Converts the address for .NET's service discovery. An address without a scheme and a port gets port 0, which there stands
    /// for the default port of the request's scheme.
    /// </summary>
    public EndPoint ToEndPoint() => _url.Scheme == AnyScheme ? ToHostAndPort(defaultPort: 0) : new UriEndPoint(_url);

    private static ServiceAddress? OfUrl(string? text) =>
        Uri.TryCreate(text, UriKind.Absolute, out Uri? url) && url.Host.Length > 0 ? new ServiceAddress(url) : null;

    private static ServiceAddress? OfHost(string text) => text.Contains('/') ? null : OfUrl($"{AnyScheme}://{text}");

    /// <summary>
    /// Returns a string field of a JSON object, or null. It ignores the case of the name, as Go's JSON decoder does.
    /// </summary>
    private static string? Field(JsonDocument json, string name) => json.RootElement.EnumerateObject()
        .Where(each => each.Value.ValueKind == JsonValueKind.String && each.Name.Equals(name, StringComparison.OrdinalIgnoreCase))
        .Select(each => each.Value.GetString()).LastOrDefault();
}
