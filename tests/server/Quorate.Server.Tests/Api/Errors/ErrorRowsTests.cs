using System.Reflection;
using Quorate.Protocol;

namespace Quorate.Server.Tests.Api.Errors;

public sealed class ErrorRowsTests
{
    [Fact]
    public void Every_etcd_error_has_a_test_that_produces_it()
    {
        IEnumerable<string> known = typeof(EtcdErrors).GetProperties(BindingFlags.Public | BindingFlags.Static)
            .Select(error => ((EtcdException)error.GetValue(null)!).Message);
        Assert.Empty(known.Except([.. ErrorRows.Tests.Keys, .. ErrorRows.Unsent]));
        Assert.Empty(ErrorRows.Tests.Keys.Intersect(ErrorRows.Unsent));
    }
}
