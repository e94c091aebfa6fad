using Quorate.Backup.Stores;

namespace Quorate.Backup.Tests.Stores;

/// <summary>Credentials and settings from the AWS variables and profile files.</summary>
[Collection(nameof(S3SettingsTests))]
[CollectionDefinition(nameof(S3SettingsTests), DisableParallelization = true)]
public sealed class S3SettingsTests : S3Fixture, IDisposable
{
    private readonly string _root = Directory.CreateTempSubdirectory("quorate-aws-").FullName;
    private readonly string _profiles = Amazon.AWSConfigs.AWSProfilesLocation;
    private readonly Dictionary<string, string?> _variables = [];

    public S3SettingsTests()
    {
        foreach (string name in Environment.GetEnvironmentVariables().Keys.Cast<string>()
            .Where(name => name.StartsWith("AWS_", StringComparison.Ordinal)))
        {
            Set(name, null);
        }

        Set("AWS_EC2_METADATA_DISABLED", "true");
        Set("AWS_PROFILE", "quorate");
        Amazon.AWSConfigs.AWSProfilesLocation = $"{_root}/credentials";
        WriteCredentials("first");
    }

    public void Dispose()
    {
        foreach ((string name, string? value) in _variables)
        {
            Environment.SetEnvironmentVariable(name, value);
        }

        Amazon.AWSConfigs.AWSProfilesLocation = _profiles;
        Directory.Delete(_root, recursive: true);
    }

    [Fact]
    public void Renewed_credentials_in_a_profile_are_used_however_late_they_come()
    {
        using var store = new S3Store("s3://b/p", Options with { Credentials = null });
        store.Claim();
        AcceptOnly("second");
        for (int attempt = 0; attempt < 2; attempt++)
        {
            Assert.Contains("ExpiredToken", Assert.Throws<IOException>(() => store.Write("a", "1"u8)).Message);
            Time.Advance(2 * Options.RetryTime);
        }

        WriteCredentials("second");
        store.Write("a", "1"u8);
        Assert.Equal(["a"], store.Names());
    }

    [Fact]
    public void Credentials_in_variables_end_the_backup_once_they_have_been_refused_for_the_retry_time()
    {
        Set("AWS_ACCESS_KEY_ID", "first");
        Set("AWS_SECRET_ACCESS_KEY", "secret");
        using var store = new S3Store("s3://b/p", Options with { Credentials = null });
        store.Claim();
        AcceptOnly("second");
        Assert.Throws<IOException>(() => store.Write("a", "1"u8));
        AcceptOnly("first");
        Time.Advance(Options.RetryTime);
        AcceptOnly("second");
        Assert.Throws<IOException>(() => store.Write("a", "1"u8));
        Time.Advance(Options.RetryTime);
        Assert.Contains("restart", Assert.Throws<BackupException>(() => store.Write("a", "1"u8)).Message);
    }

    [Fact]
    public void The_CA_bundle_of_the_profile_is_read_unless_a_variable_names_another()
    {
        File.AppendAllText($"{_root}/credentials", $"ca_bundle = {_root}/of-profile.pem\r\n");
        Assert.Contains("of-profile.pem", Assert.Throws<BackupException>(() => Open()).Message);
        Set("AWS_CA_BUNDLE", $"{_root}/of-variable.pem");
        Assert.Contains("of-variable.pem", Assert.Throws<BackupException>(() => Open()).Message);
    }

    [Fact]
    public void A_malformed_line_of_the_profile_is_named_but_not_quoted()
    {
        File.WriteAllText($"{_root}/credentials", "[quorate]\naws_access_key_id=first\naws_secret_access_key: hidden\n");

        Assert.Equal($"the settings for S3 cannot be used: line 3 of {_root}/credentials is neither [profile] nor name = value",
            Assert.Throws<BackupException>(() => Open()).Message);
    }

    [Fact]
    public void The_login_of_a_web_proxy_is_not_quoted()
    {
        Service.Fault = (_, _) => throw new HttpRequestException(
            "The proxy tunnel request to proxy 'http://user:hidden@proxy.example:3128/' failed with status code '403'.");

        string message = Assert.Throws<IOException>(() => Open().Claim()).Message;

        Assert.Contains("'http://proxy.example:3128/' failed with status code '403'", message);
    }

    private void AcceptOnly(string id) => Service.Fault = (request, answer) =>
        request.Headers.GetValues("Authorization").First().Contains($"={id}/", StringComparison.Ordinal)
            ? answer() : FakeS3.Error(400, "ExpiredToken");

    private void WriteCredentials(string id) =>
        File.WriteAllText($"{_root}/credentials", $"[quorate]\naws_access_key_id={id}\naws_secret_access_key=secret\n");

    private void Set(string name, string? value)
    {
        _variables.TryAdd(name, Environment.GetEnvironmentVariable(name));
        Environment.SetEnvironmentVariable(name, value);
    }
}
