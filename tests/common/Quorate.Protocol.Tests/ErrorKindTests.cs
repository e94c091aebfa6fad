using System.Reflection;
using Grpc.Core;

namespace Quorate.Protocol.Tests;

public sealed class ErrorKindTests
{
    [Fact]
    public void Each_error_in_EtcdErrors_has_an_EtcdErrorKind_of_the_same_name()
    {
        PropertyInfo[] errors = typeof(EtcdErrors).GetProperties();

        Assert.All(errors, error => Assert.Equal(error.Name, ((EtcdException)error.GetValue(null)!).Kind.ToString()));
        Assert.Equal(errors.Length + 1, Enum.GetValues<EtcdErrorKind>().Length);
    }

    [Theory]
    [InlineData("etcdserver: requested lease not found", EtcdErrorKind.LeaseNotFound)]
    [InlineData("grpc: received message larger than max (9 vs. 8)", EtcdErrorKind.MessageIsTooLarge)]
    [InlineData("grpc: received message after decompression larger than max 8", EtcdErrorKind.MessageIsTooLarge)]
    [InlineData("trying to send message larger than max (9 vs. 8)", EtcdErrorKind.MessageIsTooLarge)]
    [InlineData("header list size larger than max (8 bytes)", EtcdErrorKind.Other)]
    [InlineData("etcdserver: an error of a later version", EtcdErrorKind.Other)]
    public void The_EtcdErrorKind_of_a_received_error_is_derived_from_its_message(string text, EtcdErrorKind kind) =>
        Assert.Equal(kind, new EtcdException(StatusCode.NotFound, text).Kind);
}
