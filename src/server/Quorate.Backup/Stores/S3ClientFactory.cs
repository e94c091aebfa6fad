using System.Net.Security;
using Amazon;
using Amazon.Runtime;
using Amazon.Runtime.CredentialManagement;
using Amazon.Runtime.CredentialManagement.Internal;
using Amazon.S3;
using Quorate.Client.Connections;
using Quorate.Protocol.Transport;
using Quorate.Protocol.Transport.Proxies;

namespace Quorate.Backup.Stores;

/// <summary>Makes a client of the AWS SDK from flags, variables and profile files.</summary>
internal static class S3ClientFactory
{
    private const string DefaultRegion = "us-east-1";

    /// <exception cref="BackupException">A setting is wrong, or there are no credentials.</exception>
    public static (AmazonS3Client Client, ReloadableS3Credentials Credentials) Create(S3Options options)
    {
        try
        {
            CredentialProfile? profile = ReadProfile();
            var http = new HttpClients(options, ReadTls(options.AuthorityFile ?? Variable("AWS_CA_BUNDLE") ?? BundleOf(profile)));
            string region = options.Region ?? Variable("AWS_REGION") ?? Variable("AWS_DEFAULT_REGION")
                ?? profile?.Region?.SystemName ?? DefaultRegion;
            string ofSdk = CustomRegionS3Client.IsNeededFor(region) ? region.Replace('_', '-').ToLowerInvariant() : region;
            if (options.Credentials is null)
            {
                // To obtain credentials for a role, the SDK creates its own client of the AWS token service (STS) from these
                // global settings.
                (AWSConfigs.HttpClientFactory, AWSConfigs.AWSRegion) = (http, ofSdk);
            }

            var config = new AmazonS3Config
            {
                HttpClientFactory = http,
                MaxErrorRetry = 0,

                // Many S3-compatible services refuse the checksums that the SDK adds by default. Uploads carry an MD5, and files
                // have their own checksums.
                RequestChecksumCalculation = RequestChecksumCalculation.WHEN_REQUIRED,
                ResponseChecksumValidation = ResponseChecksumValidation.WHEN_REQUIRED,
            };
            bool isCustom = SetEndpoint(config, options.Endpoint, ofSdk);
            config.ForcePathStyle = isCustom && !options.IsVirtualHosted;
            var credentials = new ReloadableS3Credentials(options.Credentials);
            return (isCustom && region != ofSdk ? new CustomRegionS3Client(credentials, config, region)
                : new AmazonS3Client(credentials, config), credentials);
        }
        catch (Exception error) when (error is AmazonClientException or ArgumentException or InvalidDataException or IOException
            or InvalidOperationException or UnauthorizedAccessException)
        {
            throw BackupException.InvalidArgument(
                $"the settings for S3 cannot be used: {AwsErrorText.WithoutSecrets(error.Message)}");
        }
    }

    /// <summary>
    /// Points the client at the given endpoint, or else at the one that the SDK has read from the AWS_* variables or the profile,
    /// and returns true. If there is neither, points it at AWS in the region, and returns false.
    /// </summary>
    private static bool SetEndpoint(AmazonS3Config config, string? given, string region)
    {
        if ((given ?? config.ServiceURL) is not { } endpoint)
        {
            config.RegionEndpoint = RegionEndpoint.GetBySystemName(region);
            return false;
        }

        if (!Uri.TryCreate(endpoint, UriKind.Absolute, out Uri? url) || url.Scheme is not ("http" or "https"))
        {
            throw BackupException.InvalidArgument(
                $"the S3 endpoint {UrlLogin.Hide(endpoint)} is not a URL such as https://s3.example.com:9000");
        }

        (config.ServiceURL, config.AuthenticationRegion) = (endpoint, region);
        return true;
    }

    private static CredentialProfile? ReadProfile()
    {
        string name = Variable("AWS_PROFILE") ?? "default";
        try
        {
            return new CredentialProfileStoreChain().TryGetProfile(name, out CredentialProfile profile) ? profile : null;
        }
        catch (AmazonClientException error)
        {
            throw BackupException.InvalidArgument($"the AWS SDK cannot read the profile {name}: "
                + AwsErrorText.WithoutSecrets(LibraryErrorRewriter.OfAwsProfile(error) ?? error.Message));
        }
    }

    private static string? BundleOf(CredentialProfile? profile) =>
        (profile is null ? null : CredentialProfileUtils.GetProperty(profile, "ca_bundle")) switch
        {
            ['~', '/', .. var rest] => Path.Join(Environment.GetFolderPath(Environment.SpecialFolder.UserProfile), rest),
            "" => null,
            var path => path,
        };

    private static FileTlsOptions? ReadTls(string? authorityFile) =>
        authorityFile is null ? null : FileTlsOptions.Read(authorityFile, null, null, null, skipsVerification: false);

    private static string? Variable(string name) =>
        Environment.GetEnvironmentVariable(name) is { Length: > 0 } text ? text : null;

    private sealed class HttpClients(S3Options options, SslClientAuthenticationOptions? tls) : HttpClientFactory
    {
        public override HttpClient CreateHttpClient(IClientConfig clientConfig) => new(options.WrapHandler(new SocketsHttpHandler
        {
            AllowAutoRedirect = false,
            ConnectCallback = (context, cancellation) => new(Dialer.Default.OpenAsync(context.DnsEndPoint, cancellation)),
            ConnectTimeout = TimeSpan.FromSeconds(5),
            PooledConnectionLifetime = TimeSpan.FromMinutes(5),
            Proxy = new ProxyWithExceptions(HttpClient.DefaultProxy, WebProxies.FromEnvironment()),
            SslOptions = tls ?? new SslClientAuthenticationOptions(),
        }))
        {
            Timeout = clientConfig.Timeout ?? TimeSpan.FromSeconds(30),
        };

        /// <summary>
        /// Returns null, so that the SDK does not share HTTP clients between its clients: each keeps one of its own.
        /// </summary>
        public override string? GetConfigUniqueString(IClientConfig clientConfig) => null;
    }
}
