using System.Diagnostics.CodeAnalysis;
using System.Net.Security;
using Amazon;
using Amazon.Runtime;
using Amazon.Runtime.CredentialManagement;
using Amazon.Runtime.Credentials;
using Amazon.S3;
using Amazon.SecurityToken;
using Quorate.Client.Connections;
using Quorate.Transport;

namespace Quorate.Backup.Stores;

/// <summary>Makes a client of the AWS SDK from flags, variables and profile files.</summary>
internal static class S3Clients
{
    /// <exception cref="BackupException">A setting is wrong, or there are no credentials.</exception>
    public static AmazonS3Client Create(S3Options options)
    {
        try
        {
            var http = new HttpClients(options, ReadTls(options.AuthorityFile ?? Variable("AWS_CA_BUNDLE")));
            string region = options.Region ?? Variable("AWS_REGION") ?? Variable("AWS_DEFAULT_REGION") ?? ReadProfileRegion()
                ?? "us-east-1";
            var config = new AmazonS3Config
            {
                HttpClientFactory = http,
                MaxErrorRetry = 0,

                // Many other services refuse the newer checksums. Uploads carry an MD5, and files have their own checksums.
                RequestChecksumCalculation = RequestChecksumCalculation.WHEN_REQUIRED,
                ResponseChecksumValidation = ResponseChecksumValidation.WHEN_REQUIRED,
            };
            config.ForcePathStyle = SetEndpoint(config, options.Endpoint, region) && !options.IsVirtualHosted;
            return new AmazonS3Client(options.Credentials ?? FindCredentials(http, region), config);
        }
        catch (Exception error) when (error is AmazonClientException or ArgumentException or InvalidDataException or IOException
            or InvalidOperationException or UnauthorizedAccessException)
        {
            throw BackupException.InvalidArgument($"the settings for S3 cannot be used: {error.Message}");
        }
    }

    /// <summary>Returns whether the endpoint is a custom one. Without one, the SDK reads the variables and the profile.</summary>
    private static bool SetEndpoint(AmazonS3Config config, string? given, string region)
    {
        if ((given ?? config.ServiceURL) is not { } endpoint)
        {
            config.RegionEndpoint = RegionEndpoint.GetBySystemName(region);
            return false;
        }

        if (!Uri.TryCreate(endpoint, UriKind.Absolute, out Uri? url) || url.Scheme is not ("http" or "https"))
        {
            throw BackupException.InvalidArgument($"the S3 endpoint {endpoint} is no URL such as https://s3.example.com:9000");
        }

        (config.ServiceURL, config.AuthenticationRegion) = (endpoint, region);
        return true;
    }

    /// <summary>
    /// For a web identity or a role, the SDK makes a client of the token service by reflection and from its global settings.
    /// The attributes keep that client in a native program.
    /// </summary>
    [DynamicDependency(DynamicallyAccessedMemberTypes.PublicConstructors, typeof(AmazonSecurityTokenServiceClient))]
    [DynamicDependency(DynamicallyAccessedMemberTypes.PublicConstructors, typeof(AmazonSecurityTokenServiceConfig))]
    private static AWSCredentials FindCredentials(HttpClients http, string region)
    {
        (AWSConfigs.HttpClientFactory, AWSConfigs.AWSRegion) = (http, region);
        try
        {
            return DefaultAWSCredentialsIdentityResolver.GetCredentials();
        }
        catch (AmazonClientException error)
        {
            throw new BackupException("no credentials for S3: set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, or AWS_PROFILE.\n"
                + error.Message.TrimEnd());
        }
    }

    private static string? ReadProfileRegion() =>
        new CredentialProfileStoreChain().TryGetProfile(Variable("AWS_PROFILE") ?? "default", out CredentialProfile profile)
            ? profile.Region?.SystemName
            : null;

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
            SslOptions = tls ?? new SslClientAuthenticationOptions(),
        }))
        {
            Timeout = clientConfig.Timeout ?? TimeSpan.FromSeconds(30),
        };

        /// <summary>With no name for its settings, each client of the SDK keeps an HTTP client of its own.</summary>
        public override string? GetConfigUniqueString(IClientConfig clientConfig) => null;
    }
}
