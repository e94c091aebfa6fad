using Quorate.Protocol.Transport;
using Quorate.Protocol.Transport.Issuing;

namespace Quorate.Client.Connections;

/// <summary>
/// Prepares the options for a client: checks them, adds defaults, and moves the user and the password out of the endpoints.
/// </summary>
internal static class EffectiveOptions
{
    private const string DefaultEndpoint = "http://127.0.0.1:2379";

    /// <summary>
    /// A longer call timeout or member refresh interval counts as infinite, and a longer connect timeout is cut to this value. It
    /// is half of the 24 days that some timers accept, because a handshake gets twice the connect timeout.
    /// </summary>
    private static readonly TimeSpan s_longest = TimeSpan.FromDays(12);

    /// <exception cref="ArgumentException">
    /// There are no endpoints, a URL with a user is malformed, different users are named, a profile is combined with TLS files,
    /// an interceptor is null, the connect timeout is not positive, or the member refresh interval is negative.
    /// </exception>
    public static EtcdClientOptions Of(EtcdClientOptions options)
    {
        options = WithProfile(options);
        if (!options.HasEndpoints && options.DiscoveryDomain is null)
        {
            options = options with { Endpoints = [DefaultEndpoint] };
        }

        if (options.DiscoveryDomain is null && options.Endpoints.All(string.IsNullOrWhiteSpace))
        {
            throw new ArgumentException("etcdclient: no available endpoints");
        }

        options = options with
        {
            // A call timeout of zero is valid: every call then fails at once, as with etcdctl --command-timeout=0.
            CallTimeout = IsUnlimited(options.CallTimeout) ? null : options.CallTimeout,
            ConnectTimeout = IsUnlimited(options.ConnectTimeout) ? s_longest : options.ConnectTimeout,
            MemberRefresh = IsUnlimited(options.MemberRefresh) || options.MemberRefresh == TimeSpan.Zero ? null
                : options.MemberRefresh,
        };
        if (options.MemberRefresh < TimeSpan.Zero)
        {
            throw new ArgumentException($"the member refresh interval is {options.MemberRefresh}; it must not be negative");
        }

        if (options.ConnectTimeout <= TimeSpan.Zero)
        {
            throw new ArgumentException($"the connect timeout is {options.ConnectTimeout}; it must be longer than zero");
        }

        if (options.Interceptors.Any(interceptor => interceptor is null))
        {
            throw new ArgumentException("one of the interceptors is null");
        }

        if (options.Tls is null
            && (options.AuthorityFile ?? options.CertificateFile ?? options.KeyFile ?? options.ServerName) is not null)
        {
            options = options with
            {
                Tls = EtcdTls.FromFiles(options.AuthorityFile, options.CertificateFile, options.KeyFile, options.ServerName),
            };
        }

        ThrowIfPasswordIsTorn(options.Endpoints);
        if (options.IsDerived)
        {
            // The file belongs to the endpoints of the original client.
            options = options with
            {
                FollowsMembers = options.FollowsMembers && options.Endpoints.Count > 1,
                MemberCacheFile = null,
            };
        }

        return (options.Endpoints.Any(HasUser) ? WithUser(options) : options) with { IsEffective = true };
    }

    private static EtcdClientOptions WithProfile(EtcdClientOptions options)
    {
        bool hasEndpoints = options.HasEndpoints || options.DiscoveryDomain is not null;
        if (string.IsNullOrEmpty(options.Profile) || (hasEndpoints && options.Tls is not null))
        {
            return options;
        }

        if ((options.AuthorityFile ?? options.CertificateFile ?? options.KeyFile ?? options.ServerName) is not null)
        {
            throw new ArgumentException("a profile replaces AuthorityFile, CertificateFile, KeyFile and ServerName; remove them");
        }

        var profile = new ClientProfile(options.Profile);
        options = options with { Tls = options.Tls ?? FileTlsOptions.Of(profile) };
        return hasEndpoints ? options : options with { Endpoints = profile.Endpoints, EndpointProfile = profile };
    }

    private static bool IsUnlimited(TimeSpan? time) => time == Timeout.InfiniteTimeSpan || time > s_longest;

    /// <summary>Returns the endpoints as a text for logs, without users and passwords.</summary>
    public static string Describe(IReadOnlyList<string> endpoints) =>
        MayHaveTornPassword(endpoints) ? "(malformed)" : string.Join(',', endpoints.Select(WithoutUser));

    /// <summary>Throws an error that quotes no endpoint, if the usual error for a malformed one could show a password.</summary>
    /// <param name="rest">The part of a connection string that follows the endpoints.</param>
    public static void ThrowIfPasswordIsTorn(IReadOnlyList<string> endpoints, ReadOnlySpan<char> rest = default)
    {
        if (MayHaveTornPassword(endpoints, rest))
        {
            throw new ArgumentException("an endpoint is not valid, and is not shown because it may contain a password; "
                + "in a URL's password, write \"/\" as %2F, \",\" as %2C and \";\" as %3B");
        }
    }

    public static string WithoutUser(string endpoint) =>
        HasUser(endpoint) ? endpoint.Replace(UserOf(endpoint) + "@", "", StringComparison.Ordinal) : endpoint;

    /// <summary>Moves the user and the password from "http://user:password@host:2379" to their own options.</summary>
    private static EtcdClientOptions WithUser(EtcdClientOptions options)
    {
        string[] users = [.. options.Endpoints.Where(HasUser).Select(UserOf).Distinct()];
        if (users.Length > 1)
        {
            throw new ArgumentException("the endpoints name several users: a client has one");
        }

        string[] parts = users[0].Split(':', 2);
        string user = Uri.UnescapeDataString(parts[0]);
        string? password = parts.Length > 1 ? Uri.UnescapeDataString(parts[1]) : null;
        if (options.User is not null && options.User != user)
        {
            throw new ArgumentException($"the endpoints name the user {user}, and the options {options.User}");
        }

        return options with
        {
            Endpoints = [.. options.Endpoints.Select(WithoutUser)],
            User = user,
            Password = options.Password ?? password,
        };
    }

    /// <summary>
    /// A slash, comma or semicolon in a URL's password ends the URL's authority too early, and the password's parts then pass
    /// for ports, paths or other endpoints. So if a malformed list has an "@" anywhere, any part of it may be secret. The
    /// parts may also be valid, as in "http://app:1234,rest@host". A new user then appears in an endpoint without a scheme.
    /// </summary>
    private static bool MayHaveTornPassword(IReadOnlyList<string> endpoints, ReadOnlySpan<char> rest = default)
    {
        string[] urls = [.. endpoints.Where(each => !string.IsNullOrWhiteSpace(each) && !UrlLogin.IsSocket(each))];
        if (urls.Zip(urls.Skip(1)).Any(pair => HasUser(pair.Second) && !pair.Second.Contains("://", StringComparison.Ordinal)
            && !(HasUser(pair.First) && UserOf(pair.First).Trim() == UserOf(pair.Second).Trim())))
        {
            return true;
        }

        return (rest.Contains('@') || urls.Any(url => url.Contains('@', StringComparison.Ordinal)))
            && urls.Select(WithoutUser).Any(url =>
                url.Contains('@', StringComparison.Ordinal) || ClientEndpoint.GetValidationError(url) is not null);
    }

    private static bool HasUser(string endpoint) => !UrlLogin.IsSocket(endpoint)
        && Authority(endpoint).Contains('@', StringComparison.Ordinal);

    private static string UserOf(string endpoint) => Authority(endpoint)[..Authority(endpoint).LastIndexOf('@')];

    private static string Authority(string endpoint)
    {
        int start = endpoint.IndexOf("://", StringComparison.Ordinal) is var scheme and >= 0 ? scheme + 3 : 0;
        int end = endpoint.IndexOf('/', start);
        return end < 0 ? endpoint[start..] : endpoint[start..end];
    }
}
