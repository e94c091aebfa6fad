using System.Diagnostics.CodeAnalysis;
using Amazon.Runtime;
using Amazon.Runtime.Credentials;
using Amazon.SecurityToken;

namespace Quorate.Backup.Stores;

/// <summary>
/// The credentials that the AWS SDK finds. They can be looked up again, because other programs may renew them in the AWS profile
/// file while a backup runs.
/// </summary>
internal sealed class ReloadableS3Credentials : AWSCredentials
{
    private volatile AWSCredentials _current;

    /// <param name="given">Null to search the variables, the profile, and the role of the host.</param>
    /// <exception cref="BackupException">No credentials were found.</exception>
    public ReloadableS3Credentials(AWSCredentials? given)
    {
        try
        {
            _current = given ?? Find();
            AreFixed = given is not null || _current is EnvironmentVariablesAWSCredentials;
        }
        catch (AmazonClientException error)
        {
            throw new BackupException("no credentials for S3: set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, or AWS_PROFILE.\n"
                + AwsErrorText.WithoutSecrets(error.Message).TrimEnd());
        }
    }

    /// <summary>
    /// Whether reloading cannot change the credentials, because they were passed to the constructor or come from environment
    /// variables.
    /// </summary>
    public bool AreFixed { get; }

    public override ImmutableCredentials GetCredentials() => _current.GetCredentials();

    public override Task<ImmutableCredentials> GetCredentialsAsync() => _current.GetCredentialsAsync();

    /// <summary>Returns false, and keeps the present credentials, if they are fixed or none are found now.</summary>
    public bool TryReload()
    {
        try
        {
            _current = AreFixed ? _current : Find();
            return !AreFixed;
        }
        catch (Exception error) when (error is not OutOfMemoryException)
        {
            // The profile may be in the middle of being rewritten. All exceptions are caught, because each of the SDK's sources
            // of credentials throws its own types.
            return false;
        }
    }

    /// <summary>
    /// For a web identity or a role, the SDK makes a client of the token service by reflection and from its global settings.
    /// The attributes keep that client in a native program.
    /// </summary>
    [DynamicDependency(DynamicallyAccessedMemberTypes.PublicConstructors, typeof(AmazonSecurityTokenServiceClient))]
    [DynamicDependency(DynamicallyAccessedMemberTypes.PublicConstructors, typeof(AmazonSecurityTokenServiceConfig))]
    private static AWSCredentials Find()
    {
        using var resolver = new DefaultAWSCredentialsIdentityResolver();
        return resolver.ResolveIdentity(clientConfig: null);
    }
}
