<!-- Code of libraries that etcd never runs, which the compiler cannot know. It is left out of the executable, and throws if it is
     called. A generic method has the number of its type parameters behind its name, and no names for them. -->
<linker>
  <assembly fullname="Microsoft.AspNetCore.Server.Kestrel.Core">
    <!-- HTTP/3 -->
    <type fullname="Microsoft.AspNetCore.Server.Kestrel.Core.Internal.Http3.Http3Connection">
      <method signature="System.Void .ctor(Microsoft.AspNetCore.Server.Kestrel.Core.Internal.HttpMultiplexedConnectionContext)" body="remove" />
      <method signature="System.Threading.Tasks.Task ProcessRequestsAsync`1(Microsoft.AspNetCore.Hosting.Server.IHttpApplication`1&lt;&gt;)" body="remove" />
    </type>
  </assembly>
  <assembly fullname="Microsoft.Extensions.Hosting.Abstractions">
    <!-- The pages with which a web application shows errors to its developers -->
    <type fullname="Microsoft.Extensions.Hosting.HostEnvironmentEnvExtensions">
      <method signature="System.Boolean IsDevelopment(Microsoft.Extensions.Hosting.IHostEnvironment)" body="stub" value="false" />
    </type>
  </assembly>
  <assembly fullname="System.Text.RegularExpressions">
    <!-- RegexOptions.NonBacktracking -->
    <type fullname="System.Text.RegularExpressions.Symbolic.SymbolicRegexRunnerFactory">
      <method signature="System.Void .ctor(System.Text.RegularExpressions.RegexTree,System.Text.RegularExpressions.RegexOptions,System.TimeSpan)" body="remove" />
      <method signature="System.Text.RegularExpressions.RegexRunner CreateInstance()" body="remove" />
    </type>
  </assembly>
</linker>
